package envfile

import (
	"fmt"

	"github.com/spf13/pflag"
)

const flagName = "envfile"

// AddFlag declares --envfile.
func AddFlag(flags *pflag.FlagSet) {
	flags.StringArray(flagName, nil, "read the LOCK_ variables from this `file`, such as a team's client.env; may be repeated")
}

// ApplyFlag calls [Apply] for each file of --envfile, if the command has that flag.
func ApplyFlag(environ []string, flags *pflag.FlagSet, warn func(string)) (_ []string, err error) {
	if !flags.Changed(flagName) {
		return environ, nil
	}
	for _, path := range flags.Lookup(flagName).Value.(pflag.SliceValue).GetSlice() {
		environ, err = Apply(environ, path, warn)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", flagName, err)
		}
	}
	return environ, nil
}
