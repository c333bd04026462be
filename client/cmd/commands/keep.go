package commands

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

const keepHelp = `Renews the lock KEY with TOKEN, so that it expires --lease from now. The token does
not change. A TOKEN of - is read from standard input. If the lock has already ended,
the exit code is 79, and the error says whether the key has a new holder.

Without --lease, the lock lasts for at least 30s more, and a longer lease keeps the
time that it has left. If the server's max_lease is below 30s, pass --lease.

` + untilHelp + `

` + cli.ExitHelp

const keepExample = `
  caddylock keep deploy/prod "$token" --lease 10m
  caddylock keep staging "$token" --until 18:30`

func newKeep(sys *cli.System) *cobra.Command {
	var c *connection
	var lease time.Duration
	var end *untilFlag
	cmd := sys.Subcommand("keep KEY TOKEN [flags]", "Renews the lease of a lock by its token", keepHelp, keepExample,
		func(ctx context.Context, args []string) error {
			key, token, err := keyAndToken(sys, args)
			if err != nil {
				return err
			}
			if err := end.check(); err != nil {
				return err
			}
			if end.isSet() {
				sys.PrintStderr(end.understood())
				lease = end.lease()
			}
			return c.withClient(func(locks *client.Client) error {
				if lease == 0 {
					return unwrapNotHeld(renewWithoutShortening(ctx, sys, locks, key, token))
				}
				err := locks.Renew(ctx, key, token, lease)
				return nameMaxLease(ctx, locks, lease, unwrapNotHeld(err))
			})
		})
	addLeaseFlag(cmd, &lease)
	end = addUntilFlag(cmd.Flags())
	c = addConnectionFlags(cmd, sys)
	return cmd
}

// renewWithoutShortening renews a lock for the default lease, or for its remaining time if that is
// longer.
func renewWithoutShortening(ctx context.Context, sys *cli.System, locks *client.Client, key string, token uint64) error {
	err := locks.Extend(ctx, key, token, client.DefaultLease)
	if errors.Is(err, errors.ErrUnsupported) {
		return queryAndRenew(ctx, sys, locks, key, token)
	}
	return err
}

// queryAndRenew is for a server that cannot extend a lease. A client that may not query the key still
// gets its renewal, because its work depends on it.
func queryAndRenew(ctx context.Context, sys *cli.System, locks *client.Client, key string, token uint64) error {
	status, err := locks.Query(ctx, key)
	denied := errors.Is(err, client.ErrRefused)
	if err != nil && !denied {
		return err
	}

	lease := max(client.DefaultLease, status.Left)
	if err := locks.Renew(ctx, key, token, lease); err != nil {
		return err
	}
	if denied {
		sys.PrintStderr(fmt.Sprintf("warning: the lease now ends in %s, because this client may not query how long it was; upgrade the server, or pass --lease", lease))
	}
	return nil
}
