package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const recoverHelp = `Lets a node go on after a loss.

If "status" says that locks may have been lost, it accepts that loss. The warning ends,
and a node that was waiting for those locks to expire grants their keys at once.
A starting node that waits for its peers goes on without them.

Otherwise it makes one node of a cluster with "replication quorum" go on without its
lost majority. The node becomes the only voter and keeps the locks that it has. The
other nodes join it when they return. Start them one at a time, or delete their
journals first: together they are still a majority of the old quorum.

That also serves a node whose configuration contradicts its log. After all addresses
have changed, start all nodes and recover one. A node that is configured without
peers goes on as a single node.

Do that only if the other voters are gone for good. If they are alive and only cut off,
both sides grant locks, and a key can have two holders. Grants that this node never
received are lost, although their holders may still rely on them.

Without --yes it describes the result, changes nothing and exits with 77.

` + cli.ExitHelp

const recoverExample = `
  caddylock recover
  caddylock recover --yes`

func newRecover(sys *cli.System, caddy *Caddy) *cobra.Command {
	r := &recovery{sys: sys}
	cmd := sys.Subcommand("recover [flags]", "Lets a node go on without lost locks or a lost majority", recoverHelp, recoverExample, r.run)
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "accept the loss, instead of describing the result")
	r.admin = addAdminFlags(cmd, sys, caddy)
	return cmd
}

type recovery struct {
	sys   *cli.System
	admin *adminClient
	yes   bool
}

func (r *recovery) run(ctx context.Context, args []string) error {
	if len(args) > 0 {
		return cli.UsageErrorf("unexpected argument %q; select the node with --address", args[0])
	}
	if err := r.admin.requireOneNode(); err != nil {
		return err
	}
	var result adminapi.Recovery
	doubt := "the result is unknown; without --yes, nothing was changed"
	if r.yes {
		doubt = fmt.Sprintf("the node may have been recovered; see '%s status' before you recover this node or another", r.sys.Name)
	}
	if err := r.admin.change(ctx, http.MethodPost, "/lock/recover", url.Values{"dry_run": {strconv.FormatBool(!r.yes)}}, &result, doubt); err != nil {
		return err
	}
	if result.Gone == nil || result.DryRun == r.yes {
		return r.admin.badResponse(errors.New("it does not describe the requested recovery"))
	}
	screen := newScreen(r.sys)
	if err := screen.print(screen.wrap(recoveryText(&result))); err != nil || r.yes {
		return err
	}
	if result.Doubt != nil {
		return cli.ExitErrorf(cli.ExitRefused, "nothing was changed; to accept the loss, run this again with --yes")
	}
	return cli.ExitErrorf(cli.ExitRefused, "nothing was changed; if those voters are gone for good, run this again with --yes")
}

// doubtText describes the end of a doubt.
func doubtText(r *adminapi.Recovery) string {
	var heading string
	switch waits := r.Doubt.Wait > 0; {
	case waits && r.DryRun:
		heading = "This node would stop waiting for its missing locks, which can take another " + r.Doubt.WaitText() + "."
	case waits:
		heading = "This node no longer waits for its missing locks."
	case r.DryRun:
		heading = "This node would accept the loss of its missing locks."
	default:
		heading = "This node has accepted the loss of its missing locks."
	}
	return fmt.Sprintf(`%s
cause: %s
locks kept: %s, %s

The holders of lost locks may believe that they hold those keys until they renew them, or until their leases end. Meanwhile the keys can have two holders.

In an async or sync cluster, if this node stops before its absent peers are back, start this node first. Alone, such a peer can grant held keys and report nothing.
`, heading, printable(r.Doubt.Cause), cli.Count(r.Held, "holder", "holders"), cli.Count(r.Waiting, "waiter", "waiters"))
}

func recoveryText(r *adminapi.Recovery) string {
	if r.Doubt != nil {
		return doubtText(r)
	}
	heading := "This node is now the only voter."
	if r.DryRun {
		heading = "This node would become the only voter."
	}
	var pending string
	if r.Pending > 0 {
		pending = ", and the result of " + cli.Count(r.Pending, "more decision", "more decisions") + " in its log"
	}
	contact := "before its last start"
	if !r.LastContact.IsZero() {
		contact = "at " + r.LastContact.Local().Format(time.DateTime+" MST")
	}
	return fmt.Sprintf(`%s
voters given up: %s
locks kept: %s, %s%s

Its last contact with an active node was %s. It lacks all later decisions, and possibly the last ones before. `+
		`Their holders may believe that they hold those keys until their leases end, while this node grants the keys again.

If the other voters are in fact alive, both sides grant locks, and any key can have two holders.
`, heading, printable(strings.Join(r.Gone, ", ")), cli.Count(r.Held, "holder", "holders"), cli.Count(r.Waiting, "waiter", "waiters"), pending, contact)
}
