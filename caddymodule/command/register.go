package command

import (
	"cmp"
	"errors"
	"os"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
)

func init() {
	caddycmd.RegisterCommand(caddycmd.Command{
		Name:  "lock",
		Usage: "<command>",
		Short: cli.Summary,
		CobraFunc: func(lock *cobra.Command) {
			sys := cli.NewSystem(cmp.Or(os.Getenv(cli.NameVariable), cli.ProgramName()+" lock"))
			sys.Exit = exitThroughCaddy
			sys.SetUp(lock, append(commands.Client(sys), serverCommands(sys)...)...)
		},
	})
}

// Tree returns the commands of caddylock, with the full help of the commands that it forwards to
// the server's program. It is the source of the manual pages.
func Tree() *cobra.Command {
	sys := cli.NewSystem("caddylock")
	return commands.NewRoot(sys, "", serverCommands(sys))
}

// serverCommands returns the commands that only the server's program has.
func serverCommands(sys *cli.System) []*cobra.Command {
	return []*cobra.Command{
		newAccessToken(sys), newStatus(sys), newList(sys), newShow(sys), newForceRelease(sys),
		newEvents(sys), newDenials(sys), newMay(sys), newHandoff(sys), newDrain(sys), newRecover(sys),
	}
}

// exitThroughCaddy returns an error that makes Caddy's Main exit with code. Main maps every error
// to 1, except an unexported type that only WrapCommandFuncForCobra creates.
func exitThroughCaddy(code int) error {
	if code == 1 {
		return errors.New("exit status 1")
	}
	return caddycmd.WrapCommandFuncForCobra(func(caddycmd.Flags) (int, error) {
		return code, nil
	})(new(cobra.Command), nil)
}
