package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagSynonyms maps each flag to the names that users may know from other subcommands, flock,
// timeout or other lock services.
var flagSynonyms = map[string][]string{
	"access-token-file":  {"access-token", "token", "token-file"},
	"addr":               {"address", "endpoint", "endpoints", "host", "server", "servers"},
	"address":            {"addr", "admin", "endpoint", "host", "server"},
	"and":                {"also", "keys"},
	"at-least":           {"lock-at-least-for", "min-hold"},
	"at-most":            {"lock-at-most-for", "max-hold", "max-time", "timeout"},
	"ca":                 {"ca-cert", "cacert", "ca-file"},
	"conflict-exit-code": {"E", "exit-code"},
	"duration":           {"for", "time"},
	"envfile":            {"dotenv", "env-file", "environment"},
	"for":                {"duration", "time"},
	"grace":              {"k", "kill-after"},
	"holder":             {"held-by", "of", "owner"},
	"json":               {"format", "o", "output"},
	"kinds":              {"event", "events", "type", "types"},
	"lease":              {"at-least", "at-most", "duration", "expire", "expiry", "max-hold", "ttl"},
	"limit":              {"count", "max", "n", "permits", "semaphore"},
	"quiet":              {"silent"},
	"server-name":        {"sni", "tls-server-name"},
	"shared":             {"read", "reader", "s"},
	"to":                 {"node", "target"},
	"try":                {"n", "nb", "no-wait", "nonblock", "nonblocking", "nowait"},
	"unavailable-after":  {"connect-timeout", "dial-timeout", "timeout"},
	"until":              {"end", "expires", "expiry", "for", "ttl", "valid"},
	"verbose":            {"debug"},
	"wait":               {"max-wait", "timeout", "w", "wait-timeout"},
	"watch":              {"f", "follow"},
	"yes":                {"f", "force"},
}

// commandSynonyms maps each subcommand to its names in other tools.
var commandSynonyms = map[string][]string{
	"acquire":       {"lock"},
	"denials":       {"acllog", "denied", "refusals"},
	"events":        {"tail", "watch"},
	"force-release": {"break", "delete", "rm", "steal"},
	"handoff":       {"failover", "promote"},
	"history":       {"log", "past", "slowlog"},
	"init":          {"bootstrap", "setup"},
	"keep":          {"extend", "refresh", "renew"},
	"ls":            {"keys", "list"},
	"may":           {"can", "check", "dryrun", "permission", "test"},
	"ping":          {"health", "healthcheck"},
	"release":       {"free", "unlock"},
	"run":           {"exec", "with"},
	"show":          {"describe", "get", "info"},
	"status":        {"cluster"},
	"unmonitor":     {"retire"},
}

// explainInvalid returns the message for an invalid flag value.
func explainInvalid(err *pflag.InvalidValueError) string {
	reason := errors.Unwrap(err).Error()
	if err.GetFlag().Value.Type() == "bool" {
		reason = "expected true or false"
	}
	return fmt.Sprintf("--%s is %q: %s", err.GetFlag().Name, err.GetValue(), reason)
}

// explainUnknown returns the message for an unknown flag, with suggestions.
func explainUnknown(cmd *cobra.Command, err *pflag.NotExistError) string {
	typed, dashes := err.GetSpecifiedName(), "--"
	if group := err.GetSpecifiedShortnames(); group != "" {
		dashes = "-"
		if len(group) > 1 && cmd.Flags().Lookup(group) != nil {
			typed = group // A long flag with one dash, such as -wait.
		}
	}
	message := "unknown flag " + dashes + typed
	if similar := similarFlags(cmd, typed); len(similar) > 0 {
		message += "; did you mean " + strings.Join(similar, ", or ") + "?"
	}
	return message
}

// similarFlags returns the flags that the user may have meant, each with a short description.
func similarFlags(cmd *cobra.Command, typed string) (similar []string) {
	// Cobra has suggestions only for commands, so present the flags as commands.
	guesses := &cobra.Command{SuggestionsMinimumDistance: min(2, len(typed)/3)}
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		guesses.AddCommand(&cobra.Command{Use: flag.Name, SuggestFor: flagSynonyms[flag.Name], Run: func(*cobra.Command, []string) {}})
	})
	names := guesses.SuggestionsFor(typed)
	if len(typed) == 1 { // Cobra would match a single letter as a prefix.
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(flagSynonyms[name], typed) })
	}
	for _, name := range slices.Compact(names) {
		_, usage := pflag.UnquoteUsage(cmd.Flags().Lookup(name))
		usage, _, _ = strings.Cut(usage, " (")
		usage, _, _ = strings.Cut(usage, ";")
		similar = append(similar, "--"+name+" ("+usage+")")
	}
	return similar
}
