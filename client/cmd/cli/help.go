package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/internal/helptext"
)

// Summary describes the program in one line.
const Summary = "Acquires and releases locks, and runs commands under them"

const longHelp = Summary + `.

Every command has its own --help, and "caddylock help TOPIC" prints a topic.`

const rootExample = `  # Hold the lock deploy/prod while ./deploy.sh runs. Others wait their turn.
  caddylock run deploy/prod -- ./deploy.sh
  # See what is held in your team's cluster.
  caddylock ls --envfile client.env`

// ExitHelp ends the help of a command that connects. It points to the exit codes and the variables.
const ExitHelp = helptext.SeeAlso + `
  caddylock help connecting  ` + connectingTitle + `
  caddylock help exit-codes  ` + exitCodesTitle

// addHelp adds the topics and the command help. Cobra's own would be missing under "caddy lock".
func (s *System) addHelp() {
	help := s.Subcommand("help [COMMAND | TOPIC]", "Explains a command or a topic", "", "", func(_ context.Context, args []string) error {
		cmd, _, _ := s.root.Find(args)
		if cmd == s.root && len(args) > 0 {
			return UsageErrorf("unknown command or topic %q; '%s --help' lists them", args[0], s.Name)
		}
		cmd.InitDefaultHelpFlag()
		return cmd.Help()
	})
	help.ValidArgsFunction = func(_ *cobra.Command, args []string, typed string) (choices []string, _ cobra.ShellCompDirective) {
		cmd, _, _ := s.root.Find(args)
		for _, sub := range cmd.Commands() {
			if !sub.Hidden && strings.HasPrefix(sub.Name(), typed) {
				choices = append(choices, cobra.CompletionWithDesc(sub.Name(), sub.Short))
			}
		}
		return choices, cobra.ShellCompDirectiveNoFileComp
	}

	s.root.AddCommand(append(topics(), help)...)
	s.root.SetHelpCommand(help)
	s.root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		// Cobra takes the name from Caddy's root command, however the program was started.
		cmd.Print(helptext.Of(cmd, s.Name+strings.TrimPrefix(cmd.CommandPath(), s.root.CommandPath())))
	})
}
