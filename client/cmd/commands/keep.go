package commands

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
)

const keepHelp = `Renews the lock KEY with TOKEN, so that it expires --lease from now. The token does
not change. A TOKEN of - is read from standard input. If the lock has already ended,
the exit code is 79, and the error says whether the key has a new holder.

Without --lease, the lock lasts for at least 30s more, and a longer lease keeps the
time that it has left. If the server's max_lease is below 30s, pass --lease.

At a shell's prompt it prints the old and the new end, and you can leave out TOKEN. The
command then shows the holder, and asks. Both need the right to query KEY.

` + untilHelp + `

` + cli.ExitHelp

const keepExample = `
  caddylock keep deploy/prod "$token" --lease 10m
  caddylock keep staging --until 18:30`

func newKeep(sys *cli.System) *cobra.Command {
	k := &keep{sys: sys}
	cmd := sys.Subcommand("keep KEY [TOKEN] [flags]", "Renews the lease of a lock by its token", keepHelp, keepExample, k.run)
	addLeaseFlag(cmd, &k.lease)
	k.until = addUntilFlag(cmd.Flags())
	k.connection = addConnectionFlags(cmd, sys)
	return cmd
}

type keep struct {
	sys        *cli.System
	connection *connection
	// lease is 0 without --lease.
	lease time.Duration
	until *untilFlag
}

func (k *keep) run(ctx context.Context, args []string) error {
	if err := k.until.check(); err != nil {
		return err
	}
	if k.until.isSet() {
		k.sys.PrintStderr(k.until.understood())
	}
	typed := prompt.WasTyped(k.sys)
	if typed && len(args) == 1 {
		return k.renewAfterAsking(ctx, args)
	}

	key, token, err := keyAndToken(k.sys, args)
	if err != nil {
		return k.until.mentionQuotes(err, args)
	}
	return k.connection.withClient(func(locks *client.Client) error {
		var left time.Duration
		if typed {
			left = leaseLeft(ctx, locks, key, token)
		}
		if err := k.renew(ctx, locks, key, token); err != nil {
			return err
		}
		k.printEnds(left)
		return nil
	})
}

// renewAfterAsking is like [releaseAfterAsking]. It asks because the lock may be a colleague's.
func (k *keep) renewAfterAsking(ctx context.Context, args []string) error {
	key, err := cli.OneKey(args)
	if err != nil {
		return err
	}

	return k.connection.withClient(func(locks *client.Client) error {
		holder, err := showHolder(ctx, k.sys, locks, key)
		if err != nil {
			return err
		}
		k.printEnds(holder.Left)
		if err := prompt.Confirm(ctx, k.sys, "Change this lease?"); err != nil {
			return err
		}
		if k.until.isSet() && time.Now().After(k.until.end) {
			return cli.UsageErrorf("--until has passed meanwhile, so nothing was changed")
		}
		return k.renew(ctx, locks, key, holder.Token)
	})
}

// leaseLeft returns the remaining lease of a lock, or 0 if the server does not tell it in time. The server
// describes only a key's first holder.
func leaseLeft(ctx context.Context, locks *client.Client, key string, token uint64) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, noticeLookupTimeout)
	defer cancel()
	holder, err := blockerOf(ctx, locks, key)
	if err != nil || holder.Token != token {
		return 0
	}
	return holder.Left
}

// printEnds prints the old and the new end of a lease with this time left, unless that is 0. People take
// --lease for time to add, and would cut a reservation short without noticing.
func (k *keep) printEnds(left time.Duration) {
	if left == 0 {
		return
	}
	k.sys.PrintStderr("old end: " + endText(left))
	k.sys.PrintStderr("new end: " + endText(cmp.Or(k.chosenLease(), max(left, client.DefaultLease))))
}

// chosenLease returns the lease that the flags ask for, or 0 if they name none.
func (k *keep) chosenLease() time.Duration {
	if k.until.isSet() {
		return k.until.lease()
	}
	return k.lease
}

func (k *keep) renew(ctx context.Context, locks *client.Client, key string, token uint64) error {
	lease := k.chosenLease()
	if lease == 0 {
		return unwrapNotHeld(locks.Extend(ctx, key, token, client.DefaultLease))
	}
	err := locks.Renew(ctx, key, token, lease)
	return nameMaxLease(ctx, locks, lease, unwrapNotHeld(err))
}
