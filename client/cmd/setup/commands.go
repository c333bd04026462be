package setup

import (
	"context"
	"embed"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// Commands returns the setup commands.
func Commands(sys *cli.System) []*cobra.Command {
	return []*cobra.Command{
		newInit(sys), newDeploy(sys), newAddTeam(sys), newRemoveTeam(sys), newReplaceToken(sys),
		newAddNode(sys), newRemoveNode(sys), newRenewCerts(sys), newUpgradeFolder(sys),
	}
}

const copiesNote = `
You cannot make symbolic links here, so each folder in nodes has a copy of
cluster.caddyfile. After you edit that file, copy it into each of them.
`

// change prepares the changes of one command in f, and returns the text to print once they are saved.
type change func(f *folder, args []string) (report string, err error)

// newCommand returns a command that applies a change to the folder in --dir.
func newCommand(sys *cli.System, use, short, long, example string, prepare change) *cobra.Command {
	var dir string
	cmd := sys.Subcommand(use, short, long, example, func(_ context.Context, args []string) error {
		f, err := openFolder(dir)
		if err != nil {
			return err
		}
		report, err := prepare(f, args)
		if err != nil {
			return err
		}
		if err := f.save(); err != nil {
			return err
		}
		if f.copiedLinks {
			report += copiesNote
		}
		return sys.Print(report)
	})
	addDirFlag(cmd, &dir)
	return cmd
}

func addDirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "dir", "cluster", "the cluster's `folder`")
}

// addValidityFlag declares --valid-for. Its value is 0 unless the user sets it.
func addValidityFlag(cmd *cobra.Command, validity *time.Duration) {
	cmd.Flags().Var(&cli.DurationValue{Value: validity, Minimum: time.Second}, "valid-for", "how long the nodes' new certificates last (default 365d)")
}

//go:embed templates
var templates embed.FS

// template returns a file of the folder templates, with the given pairs of old and new text replaced.
// Package text/template would keep the linker from dropping unused methods.
func template(name string, oldnew ...string) string {
	text, err := templates.ReadFile("templates/" + name)
	if err != nil {
		panic(err) // The names are constants.
	}
	return strings.NewReplacer(oldnew...).Replace(string(text))
}
