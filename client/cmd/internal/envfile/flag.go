package envfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

const flagName = "envfile"

// AddFlag declares --envfile.
func AddFlag(flags *pflag.FlagSet) {
	flags.StringArray(flagName, nil, "read the LOCK_ variables from this `file`, such as a team's client.env; may be repeated")
}

// Paths returns the files of --envfile, which [AddFlag] must have declared.
func Paths(flags *pflag.FlagSet) []string {
	return flags.Lookup(flagName).Value.(pflag.SliceValue).GetSlice()
}

// ApplyFlag calls [Apply] for each file of --envfile, if the command has that flag. A variable of another
// program, such as Symfony's LOCK_DSN, keeps its value from environ, as with that program's own reader.
func ApplyFlag(environ []string, flags *pflag.FlagSet, warn func(string)) (_ []string, err error) {
	if !flags.Changed(flagName) {
		return environ, nil
	}

	foreign := slices.DeleteFunc(slices.Clone(environ), func(entry string) bool { return !isForeign(entry) })
	for _, path := range Paths(flags) {
		environ, err = Apply(environ, path, warn)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", flagName, err)
		}
	}

	for _, entry := range foreign {
		name, _, _ := strings.Cut(entry, "=")
		environ = slices.DeleteFunc(environ, func(other string) bool { return strings.HasPrefix(other, name+"=") })
	}
	return append(environ, foreign...), nil
}
