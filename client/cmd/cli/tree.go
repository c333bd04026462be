package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/cmd/internal/envfile"
)

// SetUp makes root the top-level command, and adds the subcommands to it.
func (s *System) SetUp(root *cobra.Command, subcommands ...*cobra.Command) {
	s.root = root
	root.Short, root.Long, root.Example = Summary, longHelp, rootExample
	root.Args = cobra.ArbitraryArgs
	root.SuggestionsMinimumDistance = 2
	root.RunE = s.WithExitCode(RejectUnknown)
	root.SetOut(s.Stdout)
	root.SetErr(s.Stderr)
	root.SetFlagErrorFunc(s.flagError)
	root.AddCommand(subcommands...)
	for _, cmd := range subcommands {
		cmd.SuggestFor = commandSynonyms[cmd.Name()]
		cmd.Flags().SortFlags = false // Keep related flags together in the help.
		cmd.Flags().VisitAll(useDecimal)
		s.readEnvFilesFirst(cmd)
	}
	s.addHelp()
}

// readEnvFilesFirst makes cmd and its completion see the variables of --envfile.
func (s *System) readEnvFilesFirst(cmd *cobra.Command) {
	run, complete := cmd.RunE, cmd.ValidArgsFunction
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		environ, err := envfile.ApplyFlag(s.Environ, cmd.Flags(), func(message string) { s.PrintStderr("warning: " + message) })
		if err != nil {
			return s.flagError(cmd, err)
		}
		s.Environ = environ
		return run(cmd, args)
	}

	if complete == nil {
		return
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if environ, err := envfile.ApplyFlag(s.Environ, cmd.Flags(), func(string) {}); err == nil {
			s.Environ = environ
		}
		return complete(cmd, args, typed)
	}
}

// RejectUnknown returns the usage error for arguments that name no subcommand of cmd. Without arguments,
// it first prints the help to standard error.
func RejectUnknown(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		cmd.SetOut(cmd.ErrOrStderr())
		cmd.HelpFunc()(cmd, nil)
		cmd.Println()
		return UsageErrorf("missing command; choose one from the list above")
	}
	if similar := slices.Compact(cmd.SuggestionsFor(args[0])); len(similar) > 0 {
		return UsageErrorf("unknown command %q; did you mean %s?", args[0], strings.Join(similar, " or "))
	}
	return UsageErrorf("unknown command %q; choose from %s", args[0], strings.Join(names(cmd), ", "))
}

func names(cmd *cobra.Command) (list []string) {
	for _, sub := range cmd.Commands() {
		if sub.Runnable() {
			list = append(list, sub.Name())
		}
	}
	return list
}

// flagError reports a flag parsing error as a usage error.
func (s *System) flagError(cmd *cobra.Command, err error) error {
	if errors.Is(err, pflag.ErrHelp) {
		return err
	}
	message := err.Error()
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		message = explainInvalid(invalid)
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		message = explainUnknown(cmd, unknown)
		if cmd.Name() == "run" && !slices.Contains(s.Args, "--") {
			message += "; put -- before the command to run"
		}
	}
	return s.WithExitCode(func(*cobra.Command, []string) error { return UsageErrorf("%s", message) })(cmd, nil)
}

// WithExitCode wraps fn to report its error as one line and an exit code, instead of the output of
// cobra and Caddy. It first warns of arguments that look like mistakes.
func (s *System) WithExitCode(fn func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		s.running = strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), s.root.CommandPath()))
		defer s.surviveClosedPipes()()
		s.warnOfTypos(cmd, args)
		if code := s.report(cmd.Flags(), fn(cmd, args)); code != ExitOK {
			return s.Exit(code)
		}
		return nil
	}
}

// Subcommand returns a command that runs fn with a context that a signal cancels.
func (s *System) Subcommand(use, short, long, example string, fn func(ctx context.Context, args []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Long: long, Example: strings.Trim(example, "\n"),
		DisableFlagsInUseLine: true,
		Args:                  cobra.ArbitraryArgs,
		ValidArgsFunction:     cobra.NoFileCompletions,
		RunE: s.WithExitCode(func(_ *cobra.Command, args []string) error {
			ctx, stop := s.untilSignal()
			defer stop()
			return signalOr(ctx, fn(ctx, args))
		}),
	}
}
