package operator

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const removeWaiterHelp = `Takes one waiter out of the queue of KEY, which may be the name of a pool. Its acquire
fails, and the others keep their order. The server logs the requester.

WAITER is the ID that "caddylock show" and "caddylock pools" print. A client's name,
identity or address also works if it fits only one waiter. The command then asks for
confirmation, unless --yes is set. If there is no such waiter, the exit code is 79.

It must reach the active node.

` + cli.ExitHelp

const removeWaiterExample = `
  caddylock remove-waiter deploy/prod 5c1f09a7be42
  caddylock remove-waiter 'gpu/{0..3}' ana-train@gpu1`

var waiterID = regexp.MustCompile(`^[0-9a-f]{12}$`)

func newRemoveWaiter(sys *cli.System, caddy *Caddy) *cobra.Command {
	r := &removeWaiter{sys: sys}
	cmd := sys.Subcommand("remove-waiter KEY WAITER [flags]", "Takes one waiter out of a queue", removeWaiterHelp, removeWaiterExample, r.run)
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "do not ask for confirmation")
	r.admin = addAdminFlags(cmd, sys, caddy)
	cmd.ValidArgsFunction = r.admin.completeKey
	return cli.AcceptPoolNames(cmd)
}

type removeWaiter struct {
	sys   *cli.System
	admin *adminClient
	yes   bool
}

func (r *removeWaiter) run(ctx context.Context, args []string) error {
	if len(args) != 2 || args[1] == "" {
		return cli.UsageErrorf("expected a KEY and a WAITER; put the name of a pool in quotes")
	}
	key, err := r.admin.keyOrPool(ctx, args[:1])
	if err != nil {
		return err
	}

	id := args[1]
	if !waiterID.MatchString(id) {
		id, err = r.confirmWaiter(ctx, key, args[1])
		if err != nil {
			return err
		}
	}

	var removed adminapi.Waiter
	doubt := "the waiter may have been removed; to try again without removing another, pass its ID " + id
	err = r.admin.change(ctx, http.MethodDelete, keyPath, url.Values{"key": {key}, "waiter": {id}}, &removed, doubt)
	if cli.ExitCode(err) == cli.ExitNotHeld {
		return fmt.Errorf("%w%s", err, r.poolHint(ctx, key))
	}
	if err != nil {
		return err
	}
	return newScreen(r.sys).print("removed " + printable(adminapi.WaiterText(&removed)) + "\n")
}

// poolHint returns the end of an error for a key that is a member of a pool, or else "".
func (r *removeWaiter) poolHint(ctx context.Context, key string) string {
	hint := r.admin.poolHint(ctx, key)
	if hint == "" {
		return ""
	}
	return hint + "; to remove a pool's waiter, pass the pool's name as KEY"
}

// confirmWaiter returns the ID of a client's only waiter, once the user has confirmed its removal.
func (r *removeWaiter) confirmWaiter(ctx context.Context, key, client string) (id string, err error) {
	lock, err := r.admin.lock(ctx, key)
	if err != nil {
		return "", err
	}

	screen := newScreen(r.sys)
	found := slices.DeleteFunc(slices.Clone(lock.Queue), func(w adminapi.Waiter) bool { return !w.Is(client) && !w.HasName(client) })
	switch {
	case len(found) == 0:
		return "", cli.ExitErrorf(cli.ExitNotHeld, "%q is not among the waiters that '%s show' lists for %q; pass an ID or a name from there%s",
			client, screen.program, key, r.poolHint(ctx, key))
	case len(found) > 1:
		_ = screen.print(screen.queueTable(found, len(found), false)) // The refusal matters more than a failure to print.
		return "", cli.ExitErrorf(cli.ExitRefused, "%q fits %d waiters, so nothing was changed; pass the ID of one", client, len(found))
	case r.yes:
		return found[0].ID, nil
	case !term.IsTerminal(int(r.sys.Stdin.Fd())):
		return "", cli.UsageErrorf("cannot ask for confirmation without a terminal; pass the waiter's ID, or --yes")
	}

	_, _ = r.sys.Stderr.WriteString(printable(adminapi.WaiterText(&found[0])) + "\n" + waiterNotes(found))
	return found[0].ID, prompt.Confirm(ctx, r.sys, "Remove this waiter?")
}
