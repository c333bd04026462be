package cli

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Summary describes the program in one line.
const Summary = "Acquires, renews and releases locks, and runs commands under them"

// writtenName is the program's name in the source of all help texts.
const writtenName = "caddy lock"

const longHelp = Summary + `.

  caddy lock run deploy/prod -- ./deploy.sh

holds the lock deploy/prod while ./deploy.sh runs. Other callers wait their turn.
Every command has its own --help.`

// rename puts the program's name into the help of cmd.
func (s *System) rename(cmd *cobra.Command) {
	texts := []*string{&cmd.Long, &cmd.Example}
	cmd.Flags().VisitAll(func(flag *pflag.Flag) { texts = append(texts, &flag.Usage) })
	for _, text := range texts {
		*text = strings.ReplaceAll(*text, writtenName, s.Name)
	}
}

// printHelp prints the help of cmd without Caddy's footer, which links to documentation that does
// not cover locks.
func (s *System) printHelp(cmd *cobra.Command, _ []string) {
	// Cobra takes the name from Caddy's root command, however the program was started.
	path := s.root.CommandPath() + " "
	usage := strings.NewReplacer("  "+path, "  "+s.Name+" ", `"`+path, `"`+s.Name+" ").Replace(cmd.UsageString())
	cmd.Print(strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)), "\n\n", usage)
}
