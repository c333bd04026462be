package cli

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"
)

// Summary describes the program in one line.
const Summary = "Acquires, renews and releases locks, and runs commands under them"

const longHelp = Summary + `.

  caddylock run deploy/prod -- ./deploy.sh

holds the lock deploy/prod while ./deploy.sh runs. Other callers wait their turn.
Every command has its own --help.`

// printHelp prints the help of cmd without Caddy's footer, which links to documentation that does
// not cover locks.
func (s *System) printHelp(cmd *cobra.Command, _ []string) {
	// Cobra takes the name from Caddy's root command, however the program was started.
	path := s.root.CommandPath() + " "
	usage := strings.NewReplacer("  "+path, "  "+s.Name+" ", `"`+path, `"`+s.Name+" ").Replace(cmd.UsageString())
	cmd.Print(strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)), "\n\n", usage)
}
