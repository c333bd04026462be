package operator

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/text/unicode/norm"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const denialsHelp = `Lists each client's most recently denied requests, newest first, with a count and
one of these reasons:

  no-right                  the access rules do not allow the request
  unknown-access-token      no client in the rules has this access token
  ended-access-token        the access token has expired
  revoked-certificate       the client's certificate was revoked
  lock-of-another-identity  another client holds the lock, and this one may not release it
  wrong-token               the client is guessing fencing tokens
  wrong-limit               a rule fixes another limit for the key
  quota                     the client has reached its quota

Each node keeps its own list since its start, with ten entries per identity, or per
address for anonymous clients.

` + cli.ExitHelp

const denialsExample = `
  caddylock denials
  caddylock denials --json | jq -r 'select(.reason == "unknown-access-token").address'`

func newDenials(sys *cli.System, caddy *Caddy) *cobra.Command {
	d := &denials{sys: sys}
	cmd := sys.Subcommand("denials [flags]", "Lists recently denied requests", denialsHelp, denialsExample, d.run)
	cmd.Flags().BoolVar(&d.json, "json", false, "print a JSON object for each denial")
	d.admin = addAdminFlags(cmd, sys, caddy)
	return cmd
}

type denials struct {
	sys   *cli.System
	admin *adminClient
	json  bool
}

func (d *denials) run(ctx context.Context, args []string) error {
	if len(args) > 0 {
		return cli.UsageErrorf("unexpected argument %q", args[0])
	}
	var all adminapi.Denials
	if err := d.admin.get(ctx, "/lock/denials", nil, &all); err != nil {
		return err
	}
	if all.Active != "" && all.Active != all.Node {
		d.sys.PrintStderr("each node lists only its own denials, and the active node is " + printable(all.Active))
	}

	screen := newScreen(d.sys)
	if d.json {
		return screen.print(jsonLines(all.Denials))
	}
	if len(all.Denials) == 0 {
		d.sys.PrintStderr("nothing was denied since the server was started")
		return nil
	}
	return screen.print(screen.table(denialRows(all.Denials)...))
}

func denialRows(all []adminapi.Denial) [][]cell {
	rows := [][]cell{cells("KEY", "OP", "CLIENT", "REASON", "TIMES", "LAST")}
	for i := range all {
		d := &all[i]
		reason := strings.TrimSpace(d.Reason + " " + d.Limit)
		if d.Rule != "" {
			reason += " (rule: " + d.Rule + ")"
		}
		rows = append(rows, clientRow(cells(deniedKey(d.Raw()), printable(d.Op)), &d.Owner, printable(reason),
			strconv.Itoa(d.Count), d.Last.Local().Format(time.DateTime)))
	}
	return rows
}

// deniedKey escapes a key that is not in the composed Unicode form. It would look like the key that
// the rules allow.
func deniedKey(key string) string {
	switch {
	case key == "":
		return ""
	case norm.NFC.IsNormalString(key):
		return cli.QuoteKey(key)
	}
	return strings.ReplaceAll(strconv.QuoteToASCII(key), " ", `\x20`)
}
