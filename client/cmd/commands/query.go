package commands

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const queryHelp = `Prints one line for each KEY, in order: "KEY free" or
"KEY held token=… left=… waiters=…". Use it for monitoring only, because the result
may be stale by the time it arrives.

A key with several holders also gets "holders=…", and shows their greatest token and
longest lease. --who and --json add the name, age and note of the longest-standing holder.

A key that contains a space, a quote, a backslash or an unprintable character is
quoted, with \x20 for a space, so that it is always one field. All commands accept
keys in this form.

` + cli.ExitHelp

const queryExample = `
  caddylock query deploy/prod reports/daily
  caddylock query --who deploy/prod
  caddylock query --json deploy/prod`

func newQuery(sys *cli.System) *cobra.Command {
	q := &query{sys: sys}
	cmd := sys.Subcommand("query KEY... [flags]", "Shows whether keys are held", queryHelp, queryExample, q.run)
	cmd.Flags().BoolVar(&q.json, "json", false, "print a JSON object for each key")
	cmd.Flags().BoolVar(&q.who, "who", false, "also print the holder's name, the time since its grant, and its note")
	q.connection = addConnectionFlags(cmd, sys)
	return cmd
}

type query struct {
	sys        *cli.System
	connection *connection
	json, who  bool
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
			status, holder, err := q.ask(ctx, locks, key)
			if err != nil {
				return err
			}
			if err := q.sys.Print(q.format(status, holder)); err != nil {
				return err
			}
		}
		return nil
	})
}

// ask returns the state of key. The holder is zero if the key was released or granted anew between
// the two requests.
func (q *query) ask(ctx context.Context, locks *client.Client, key string) (client.Status, blocker, error) {
	status, err := locks.Query(ctx, key)
	if err != nil || status.Token == 0 {
		return status, blocker{}, err
	}
	holder, err := blockerOf(ctx, locks, key)
	if holder.Token > status.Token {
		return status, blocker{}, nil
	}
	return status, holder, err
}

func (q *query) format(s client.Status, h blocker) string {
	if q.json {
		return string(cli.JSONLine(jsonStatus(s, h)))
	}
	if s.Token == 0 {
		return cli.QuoteKey(s.Key) + " free\n"
	}
	line := fmt.Sprintf("%s held token=%d left=%s waiters=%d", cli.QuoteKey(s.Key), s.Token, s.Left, s.Waiters)
	switch {
	case q.who && h.Holders > 0:
		line += fmt.Sprintf(" holders=%d name=%s age=%s", h.Holders, cli.QuoteKey(cmp.Or(h.Name, "-")), h.Age)
		if h.Note != "" {
			line += " note=" + adminapi.NoteText(h.Note)
		}
	case h.Holders > 1: // Scripts may expect an exclusive lock's line to end after the waiters.
		line += fmt.Sprintf(" holders=%d", h.Holders)
	}
	return line + "\n"
}

// heldStatus is a key's status in JSON. A free key omits the fields after Held.
type heldStatus struct {
	adminapi.Key
	Held      bool              `json:"held"`
	Token     string            `json:"token,omitempty"`
	LeaseLeft *adminapi.Seconds `json:"lease_left,omitempty"`
	LeftMS    *int64            `json:"left_ms,omitempty"` // Deprecated: LeaseLeft
	Waiters   *int              `json:"waiters,omitempty"`
	Holders   int               `json:"holders,omitempty"`
	Name      string            `json:"name,omitempty"`
	Age       *adminapi.Seconds `json:"age,omitempty"`
	Note      string            `json:"note,omitempty"`
}

func jsonStatus(s client.Status, h blocker) heldStatus {
	if s.Token == 0 {
		return heldStatus{Key: adminapi.KeyOf(s.Key)}
	}
	held := heldStatus{
		Key: adminapi.KeyOf(s.Key), Held: true, Token: wire.FormatToken(s.Token),
		LeaseLeft: new(adminapi.Seconds(s.Left)), LeftMS: new(milliseconds(s.Left)), Waiters: &s.Waiters,
	}
	if h.Holders > 0 {
		held.Holders, held.Name, held.Age = h.Holders, h.Name, new(adminapi.Seconds(h.Age))
		held.Note = h.Note
	}
	return held
}

// milliseconds rounds up, as the protocol does.
func milliseconds(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}
