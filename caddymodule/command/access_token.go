package command

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const accessTokenHelp = `Generates an access token, which authenticates a client to the lock servers. It
prints two lines: the token for the client's environment, and its SHA-256 for the
client's block in the access rules. The token is not stored anywhere.

To rotate a token, add the new hash beside the old one on all servers, give the
client the new token, and then remove the old hash.

With --until, the token expires. The servers warn for two weeks beforehand, in
their logs and in "caddy lock status".`

const accessTokenExample = `
  caddy lock access-token
  caddy lock access-token --until 2027-03-31
  caddy lock access-token --until 90d`

func newAccessToken(sys *system) *cobra.Command {
	end := new(expiryValue)
	cmd := sys.subcommand("access-token [flags]", "Generates an access token and its hash", accessTokenHelp, accessTokenExample,
		func(_ context.Context, args []string) error {
			if len(args) > 0 {
				return usageErrorf("unexpected argument %q", args[0])
			}
			token := rand.Text()
			if _, err := fmt.Fprintf(sys.stdout, "LOCK_ACCESS_TOKEN=%s\ntoken_sha256 %x%s\n", token, sha256.Sum256([]byte(token)), end.configSuffix()); err != nil {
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

// Set parses a date, a time or a duration. A duration of a day or more is rounded up to midnight
// UTC.
func (e *expiryValue) Set(text string) (err error) {
	now := time.Now()
	if d, wrong := input.Duration(text); wrong == nil {
		if e.end = now.Add(d).UTC().Truncate(time.Second); d >= day {
			e.end = e.end.Truncate(day).Add(day)
		}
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

// accessTokenFor returns the access token to send to addrs, or "". It warns if the token would
// cross the network unencrypted. config is nil without TLS.
func (c *connection) accessTokenFor(addrs []string, config *tls.Config) (string, error) {
	token, err := c.accessToken()
	if err != nil || token == "" || config != nil || c.tls.explicitlyOff(c.flags, c.sys) {
		return token, err
	}
	if i := slices.IndexFunc(addrs, input.IsElsewhere); i >= 0 {
		c.sys.printStderr("caddy lock", fmt.Sprintf("warning: the access token is sent to %s unencrypted; use --tls, or --tls=false if the network is trusted", addrs[i]))
	}
	return token, nil
}

// accessToken returns the configured token, or "". Its errors never contain the token.
func (c *connection) accessToken() (string, error) {
	token, from := c.sys.getenv(accessTokenVariable), accessTokenVariable
	if c.accessTokenFile != "" {
		text, err := c.sys.readPrivate(c.accessTokenFile)
		if err != nil {
			return "", usageErrorf("reading the access token: %w", err)
		}
		token, from = string(text), c.accessTokenFile
	} else if token == "" {
		return "", nil
	}
	if token = input.Value(accessTokenVariable, token); !wire.IsAccessToken(token) {
		return "", usageErrorf("%s has no access token: expected %d to %d visible characters, as 'caddy lock access-token' prints them",
			from, wire.MinAccessToken, wire.MaxAccessToken)
	}
	return token, nil
}

// withAuthentication wraps dial to send the access token on every new connection.
func withAuthentication(dial dialFunc, token string) dialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		if err := authenticate(conn, token); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return conn, nil
	}
}

func authenticate(conn net.Conn, token string) error {
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	defer func() { _ = conn.SetDeadline(time.Time{}) }()
	hello := wire.Request{Op: wire.OpHello, Client: []byte(rand.Text()), N: 1, AccessToken: []byte(token)}
	if _, err := conn.Write(wire.AppendRequest(nil, &hello)); err != nil {
		return fmt.Errorf("sending the access token: %w", err)
	}
	// Read byte by byte, so that the data after the reply stays in conn.
	var line []byte
	for one := make([]byte, 1); !bytes.HasSuffix(line, []byte("\n")) && len(line) < wire.MaxLine; line = append(line, one[0]) {
		if _, err := io.ReadFull(conn, one); err != nil {
			return fmt.Errorf("reading the answer to the access token: %w", err)
		}
	}
	if !bytes.HasPrefix(line, []byte("H ")) {
		return exitErrorf(exitRefused, "the lock server rejected the access token: %s", bytes.TrimSpace(line))
	}
	return nil
}
