// Caddylock acquires, renews and releases locks, and runs commands under them.
//
//	caddylock run deploy/prod -- ./deploy.sh
//
// It also has the operator commands, such as status and handoff, but contains neither Caddy nor the
// lock server. Run "caddylock --help" for the list of commands.
package main

import (
	"os"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
	"github.com/caddylock/caddylock/internal/localzone"
)

// version overrides the module's version. Set it with -ldflags "-X main.version=1.2.3".
var version string

func main() {
	localzone.FollowTZ()
	err := commands.NewProgram(cli.NewSystem(cli.ProgramName()), version).Execute()
	if err != nil && !cli.Wraps[*cli.QuietExit](err) {
		os.Exit(cli.ExitUsage) // Cobra rejected the arguments of one of its own commands.
	}
	os.Exit(cli.ExitCode(err))
}
