package cli

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/internal/keypattern"
	"github.com/caddylock/caddylock/internal/typo"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// decimalValue makes an integer flag read numbers as the configuration does. pflag would read 010
// as octal.
type decimalValue struct{ pflag.Value }

func (v decimalValue) Set(text string) error {
	n, err := input.Number(text)
	if err != nil {
		return err
	}
	return v.Value.Set(strconv.Itoa(n))
}

func useDecimal(flag *pflag.Flag) {
	if flag.Value.Type() == "int" {
		flag.Value = decimalValue{flag.Value}
	}
}

// emptyAnnotation marks the flags of [WarnIfEmpty].
const emptyAnnotation = "warn-if-empty"

// WarnIfEmpty makes cmd warn if a flag is set to "". Use it for a flag that narrows what the command
// does, because an unset variable in a script would widen it.
func WarnIfEmpty(cmd *cobra.Command, flag string) {
	cmd.Flags().Lookup(flag).Annotations = map[string][]string{emptyAnnotation: {}}
}

// poolAnnotation marks the commands of [AcceptPoolNames].
const poolAnnotation = "accept-pool-names"

// AcceptPoolNames keeps cmd from taking a pool's name, such as gpu/{0..3}, for a mistake. It returns cmd.
func AcceptPoolNames(cmd *cobra.Command) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[poolAnnotation] = "true"
	return cmd
}

// withoutPatterns replaces each pattern with its first key, if cmd accepts patterns. The command itself
// rejects an invalid one.
func withoutPatterns(cmd *cobra.Command, args []string) (keys []string) {
	if anyOf, _ := cmd.Flags().GetBool("any"); !anyOf && cmd.Annotations[poolAnnotation] == "" {
		return args
	}
	for _, arg := range args {
		expanded, _ := keypattern.Keys(arg)
		keys = append(keys, append(expanded, "")[0])
	}
	return keys
}

// keyCheck returns the check for the argument KEY. It suggests --any for a pattern, if cmd has that flag.
func keyCheck(cmd *cobra.Command) func(string) string {
	return func(key string) string {
		advice := typo.InKey(key)
		if advice == "" || cmd.Flags().Lookup("any") == nil {
			return advice
		}
		if members, _ := keypattern.Keys(key); len(members) > 1 {
			return fmt.Sprintf("to take any free one of the %d keys that it describes, add --any", len(members))
		}
		return advice
	}
}

// warnOfTypos warns of arguments and flags that are valid, but probably not what the user meant.
// The command's usage line tells which arguments are keys or prefixes.
func (s *System) warnOfTypos(cmd *cobra.Command, args []string) {
	args = withoutPatterns(cmd, args)
	_, usage, _ := strings.Cut(cmd.Use, " ")
	for i, name := range strings.Fields(usage) {
		if i >= len(args) {
			break
		}
		switch strings.Trim(name, "[]") {
		case "KEY":
			s.warnOfKeys("key", keyCheck(cmd), args[i])
		case "KEY...":
			s.warnOfKeys("key", typo.InKey, args[i:]...)
		case "PREFIX":
			s.warnOfKeys("prefix", typo.InPrefix, args[i])
		}
	}
	cmd.Flags().Visit(func(flag *pflag.Flag) { s.warnOfFlag(cmd, flag) })
	s.warnOfBooleanValues(cmd)
}

// warnOfBooleanValues warns of "--flag false", which turns the flag on and adds an argument.
func (s *System) warnOfBooleanValues(cmd *cobra.Command) {
	for i := 1; i < len(s.Args) && s.Args[i] != "--"; i++ {
		name, isFlag := strings.CutPrefix(s.Args[i-1], "--")
		flag, value := cmd.Flags().Lookup(name), s.Args[i]
		if isFlag && flag != nil && flag.Value.Type() == "bool" && (value == "true" || value == "false") {
			s.PrintStderr(fmt.Sprintf("warning: %s is an argument, and not the value of --%s; write --%[2]s=%[1]s", value, name))
		}
	}
}

func (s *System) warnOfFlag(cmd *cobra.Command, flag *pflag.Flag) {
	values := []string{flag.Value.String()}
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		values = list.GetSlice()
	}
	if name, _ := pflag.UnquoteUsage(flag); name == "KEY" {
		s.warnOfKeys("key", typo.InKey, withoutPatterns(cmd, values)...)
	}
	if _, marked := flag.Annotations[emptyAnnotation]; marked && flag.Value.String() == "" {
		s.PrintStderr(fmt.Sprintf("warning: --%s is empty, so it is ignored; give it a value, or leave it out", flag.Name))
	}
	// An unset variable in a script leaves a flag without its value, so it takes the next flag.
	for _, value := range values {
		if next, ok := strings.CutPrefix(value, "--"); ok && cmd.Flags().Lookup(next) != nil {
			s.PrintStderr(fmt.Sprintf("warning: --%s took %s as its value; write the value after --%[1]s", flag.Name, value))
		}
	}
}

func (s *System) warnOfKeys(noun string, check func(string) string, args ...string) {
	for _, arg := range args {
		key := unquoteKey(arg)
		if advice := cmp.Or(typo.InArgument(key), check(key)); advice != "" {
			s.PrintStderr(fmt.Sprintf("warning: the %s %q is used as it is: %s", noun, key, advice))
		}
	}
}
