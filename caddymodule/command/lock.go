package command

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const longHelp = summary + `.

  caddy lock run deploy/prod -- ./deploy.sh

holds the lock deploy/prod while ./deploy.sh runs. Other callers wait their turn.
Every command has its own --help.`

// helpTemplate is cobra's template without Caddy's footer, which links to documentation that does
// not cover locks.
const helpTemplate = `{{with (or .Long .Short)}}{{. | trimTrailingWhitespaces}}

{{end}}{{if or .Runnable .HasSubCommands}}{{.UsageString}}{{end}}`

// setUpLockCommand configures "caddy lock" and adds its subcommands.
func setUpLockCommand(lock *cobra.Command, sys *system) {
	lock.Long = longHelp
	lock.SetHelpTemplate(helpTemplate)
	lock.SetOut(sys.stdout)
	lock.SetErr(sys.stderr)
	lock.SetFlagErrorFunc(sys.flagError)
	lock.RunE = sys.withExitCode(func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return usageErrorf("missing command; choose from %s", strings.Join(names(cmd), ", "))
		}
		if similar := slices.Compact(cmd.SuggestionsFor(args[0])); len(similar) > 0 {
			return usageErrorf("unknown command %q; did you mean %s?", args[0], strings.Join(similar, " or "))
		}
		return usageErrorf("unknown command %q; choose from %s", args[0], strings.Join(names(cmd), ", "))
	})
	lock.AddCommand(newRun(sys), newAcquire(sys), newRelease(sys), newKeep(sys), newQuery(sys), newPing(sys), newBench(sys), newAccessToken(sys),
		newStatus(sys), newList(sys), newShow(sys), newForceRelease(sys), newEvents(sys), newDenials(sys), newMay(sys), newHandoff(sys), newDrain(sys))
	lock.SuggestionsMinimumDistance = 2
	for _, cmd := range lock.Commands() {
		cmd.SuggestFor = commandSynonyms[cmd.Name()]
		cmd.Flags().SortFlags = false // Keep related flags together in the help.
	}
}

func names(cmd *cobra.Command) (list []string) {
	for _, sub := range cmd.Commands() {
		list = append(list, sub.Name())
	}
	return list
}

// flagError reports a flag parsing error as a usage error.
func (s *system) flagError(cmd *cobra.Command, err error) error {
	if errors.Is(err, pflag.ErrHelp) {
		return err
	}
	message := err.Error()
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		message = explainInvalid(invalid)
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		message = explainUnknown(cmd, unknown)
		if cmd.Name() == "run" && !slices.Contains(s.args, "--") {
			message += "; put -- before the command to run"
		}
	}
	return s.withExitCode(func(*cobra.Command, []string) error { return usageErrorf("%s", message) })(cmd, nil)
}

type runE = func(cmd *cobra.Command, args []string) error

// withExitCode wraps fn to report its error as one line and an exit code, instead of the output of
// cobra and Caddy.
func (s *system) withExitCode(fn runE) runE {
	return func(cmd *cobra.Command, args []string) error {
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		keepIgnored()
		defer s.surviveClosedPipes()()
		if code := s.report(cmd.CommandPath(), fn(cmd, args)); code != exitOK {
			return s.exit(code)
		}
		return nil
	}
}

// subcommand returns a command that runs fn with a context that a signal cancels.
func (s *system) subcommand(use, short, long, example string, fn func(ctx context.Context, args []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Long: long, Example: strings.Trim(example, "\n"),
		DisableFlagsInUseLine: true,
		Args:                  cobra.ArbitraryArgs,
		ValidArgsFunction:     cobra.NoFileCompletions,
		RunE: s.withExitCode(func(_ *cobra.Command, args []string) error {
			ctx, stop := s.untilSignal()
			defer stop()
			return signalOr(ctx, fn(ctx, args))
		}),
	}
}
