package commands

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/caddymodule/api/jsontypes"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const queryHelp = `Prints one line for each KEY, in order: "KEY free" or
"KEY held token=… left=… waiters=…". Use it for monitoring only, because the result
may be stale by the time it arrives.

A key that contains a space, a quote, a backslash or an unprintable character is
quoted, with \x20 for a space, so that it is always one field. All commands accept
keys in this form.

` + cli.ExitHelp

const queryExample = `
  caddy lock query deploy/prod reports/daily
  caddy lock query --json deploy/prod`

func newQuery(sys *cli.System) *cobra.Command {
	q := &query{sys: sys}
	cmd := sys.Subcommand("query KEY... [flags]", "Shows whether keys are held", queryHelp, queryExample, q.run)
	cmd.Flags().BoolVar(&q.json, "json", false, "print a JSON object for each key")
	q.connection = addConnectionFlags(cmd, sys)
	return cmd
}

type query struct {
	sys        *cli.System
	connection *connection
	json       bool
}

func (q *query) run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return cli.UsageErrorf("expected at least one key")
	}
	keys := make([]string, len(args))
	for i, arg := range args {
		var err error
		if keys[i], err = cli.ParseKey(arg); err != nil {
			return err
		}
	}
	return q.connection.withClient(func(locks *client.Client) error {
		for _, key := range keys {
			status, err := locks.Query(ctx, key)
			if err != nil {
				return err
			}
			if err := q.sys.Print(q.format(status)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (q *query) format(s client.Status) string {
	if q.json {
		return string(cli.JSONLine(jsonStatus(s)))
	}
	if s.Token == 0 {
		return cli.QuoteKey(s.Key) + " free\n"
	}
	return fmt.Sprintf("%s held token=%d left=%s waiters=%d\n", cli.QuoteKey(s.Key), s.Token, s.Left, s.Waiters)
}

// heldStatus is a key's status in JSON. A free key omits the fields after Held.
type heldStatus struct {
	jsontypes.Key
	Held      bool               `json:"held"`
	Token     string             `json:"token,omitempty"`
	LeaseLeft *jsontypes.Seconds `json:"lease_left,omitempty"`
	LeftMS    *int64             `json:"left_ms,omitempty"` // Deprecated: LeaseLeft
	Waiters   *int               `json:"waiters,omitempty"`
}

func jsonStatus(s client.Status) heldStatus {
	if s.Token == 0 {
		return heldStatus{Key: jsontypes.KeyOf(s.Key)}
	}
	return heldStatus{
		Key: jsontypes.KeyOf(s.Key), Held: true, Token: wire.FormatToken(s.Token),
		LeaseLeft: new(jsontypes.Seconds(s.Left)), LeftMS: new(milliseconds(s.Left)), Waiters: &s.Waiters,
	}
}

// milliseconds rounds up, as the protocol does.
func milliseconds(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}
