package command

import (
	"cmp"
	"errors"
	"os"
	"slices"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
	"github.com/caddylock/caddylock/client/cmd/operator"
	"github.com/caddylock/caddylock/client/cmd/setup"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/localzone"
)

func init() {
	caddycmd.RegisterCommand(caddycmd.Command{
		Name:  "lock",
		Usage: "<command>",
		Short: cli.Summary,
		CobraFunc: func(lock *cobra.Command) {
			limits.OwnProcess() // Only Caddy's Main builds the commands.
			// The server keeps Go's zone, because its sites and logs must show the same times without this plugin.
			if len(os.Args) > 1 && os.Args[1] == lock.Name() {
				localzone.FollowTZ()
			}
			cobra.OnInitialize(func() {
				confineValidate(lock.Root())
				filterStorageArchives(lock.Root())
			})
			sys := cli.NewSystem(cmp.Or(os.Getenv(cli.NameVariable), cli.ProgramName()+" lock"))
			sys.Exit = exitThroughCaddy
			sys.SetUp(lock, slices.Concat(commands.Client(sys), setup.Commands(sys), operator.Commands(sys, &operator.Caddy{
				AdminAddress: func(file, adapter string) (string, error) {
					config, err := readConfig(sys, file, adapter) // Caddy would log that it reads the file.
					if err != nil {
						return "", err
					}
					return caddycmd.DetermineAdminAPIAddress("", config, file, adapter)
				},
				Decide: func(file, adapter string, q adminapi.AccessQuery) (*adminapi.AccessDecision, error) {
					return decide(sys, file, adapter, q)
				},
			}))...)
		},
	})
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
