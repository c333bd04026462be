package commands

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/operator"
	"github.com/caddylock/caddylock/client/cmd/setup"
	"github.com/caddylock/caddylock/internal/version"
)

// The groups of commands in the help of caddylock.
const (
	clientGroup   = "client"
	operatorGroup = "operator"
	setupGroup    = "setup"
)

// Client returns the commands that connect to the lock port.
func Client(sys *cli.System) []*cobra.Command {
	return []*cobra.Command{
		newRun(sys), newAcquire(sys), newRelease(sys), newKeep(sys), newQuery(sys), newMonitor(sys), newUnmonitor(sys), newPing(sys), newBench(sys),
	}
}

// NewProgram returns the root command of caddylock. It reports ownVersion, or the version of this
// build if that is empty.
func NewProgram(sys *cli.System, ownVersion string) *cobra.Command {
	root := &cobra.Command{
		Use: sys.Name + " <command>", Version: cmp.Or(ownVersion, version.String()),
		Annotations: map[string]string{cobra.CommandDisplayNameAnnotation: sys.Name},
	}
	root.Flags().Bool("version", false, "print the version") // Cobra's own flag would take -v.
	sys.SetUp(root, slices.Concat(
		group(root, clientGroup, "Client Commands:", Client(sys)),
		group(root, operatorGroup, "Operator Commands:", operator.Commands(sys, nil)),
		group(root, setupGroup, "Setup Commands:", setup.Commands(sys)),
		[]*cobra.Command{newVersion(sys, root.Version)},
	)...)
	root.Flags().SetInterspersed(false) // Report an unknown command, not the flags after it.
	root.RunE = sys.WithExitCode(rejectUnknown)
	addCompletion(root, sys)
	return root
}

// rejectUnknown adds hints for users who take caddylock for caddy.
func rejectUnknown(root *cobra.Command, args []string) error {
	switch name := root.Flags().Arg(0); name {
	case "lock":
		return cli.UsageErrorf(`unknown command "lock"; leave out "lock", as in '%s acquire KEY'`, root.DisplayName())
	case "adapt", "fmt", "hash-password", "list-modules", "reload", "start", "stop", "validate":
		return cli.UsageErrorf("%q is a command of the server; run 'caddy %[1]s', or 'caddylock-server %[1]s' if you installed a package", name)
	}
	return cli.RejectUnknown(root, args)
}

func group(root *cobra.Command, id, title string, members []*cobra.Command) []*cobra.Command {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, cmd := range members {
		cmd.GroupID = id
	}
	return members
}

// addCompletion adds cobra's completion command and makes it reject an unknown shell. By default it
// would succeed and write its help into the user's completion file.
func addCompletion(root *cobra.Command, sys *cli.System) {
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		if cmd.Name() == "completion" {
			cmd.Short = "Prints a completion script for a shell"
			cmd.Args, cmd.RunE = cobra.ArbitraryArgs, sys.WithExitCode(cli.RejectUnknown)
		}
	}
}

func newVersion(sys *cli.System, text string) *cobra.Command {
	return sys.Subcommand("version", "Prints the version", "", "", func(_ context.Context, args []string) error {
		if len(args) != 0 {
			return cli.UsageErrorf("unexpected argument %q", args[0])
		}
		return sys.Print(sys.Name + " version " + text + "\n")
	})
}
