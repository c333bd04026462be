package operator

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const accessTokenHelp = `Generates an access token, which authenticates a client to the lock servers. It
prints two lines: the token for the client's environment, and its SHA-256 for the
client's block in the access rules. The token is not stored anywhere.

To rotate a token, add the new hash beside the old one on all servers, give the
client the new token, and then remove the old hash.

With --until, the token expires. The servers warn for two weeks beforehand, in
their logs and in "caddylock status".`

const accessTokenExample = `
  caddylock access-token
  caddylock access-token --until 2027-03-31
  caddylock access-token --until 90d`

func newAccessToken(sys *cli.System) *cobra.Command {
	end := new(expiryValue)
	cmd := sys.Subcommand("access-token [flags]", "Generates an access token and its hash", accessTokenHelp, accessTokenExample,
		func(_ context.Context, args []string) error {
			if len(args) > 0 {
				return cli.UsageErrorf("unexpected argument %q", args[0])
			}
			token := rand.Text()
			if _, err := fmt.Fprintf(sys.Stdout, "LOCK_ACCESS_TOKEN=%s\ntoken_sha256 %x%s\n", token, sha256.Sum256([]byte(token)), end.configSuffix()); err != nil {
				return fmt.Errorf("writing the token: %w", err)
			}
			return nil
		})
	cmd.Flags().Var(end, "until", "last `day` on which the token is valid (2027-03-31, UTC), a time, or a duration (90d)")
	return cmd
}

// expiryValue is the value of the --until flag.
type expiryValue struct{ end time.Time }

var _ pflag.Value = (*expiryValue)(nil)

func (e *expiryValue) Type() string { return "date" }

func (e *expiryValue) String() string {
	if e.end.IsZero() {
		return ""
	}
	return input.FormatEnd(e.end)
}

// durationLike matches text that is meant as a duration and not as a date.
var durationLike = regexp.MustCompile(`^[0-9]{1,3}([.,][0-9]+)?([a-zA-Z]{1,6}[0-9]*)+$`)

// Set parses a date, a time or a duration. A duration of a day or more is rounded up to midnight
// UTC.
func (e *expiryValue) Set(text string) (err error) {
	now := time.Now()
	if d, durationErr := input.Duration(text); durationErr == nil {
		if e.end = now.Add(d).UTC().Truncate(time.Second); d >= day {
			e.end = e.end.Truncate(day).Add(day)
		}
	} else if durationLike.MatchString(text) {
		return durationErr
	} else if e.end, err = input.End(text); err != nil {
		return err
	}
	if !e.end.After(now) {
		return errors.New("it is in the past; use a later date")
	}
	return nil
}

// configSuffix returns the text that follows the hash in a Caddyfile.
func (e *expiryValue) configSuffix() string {
	if e.end.IsZero() {
		return ""
	}
	return " until " + e.String()
}
