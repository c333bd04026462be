package commands

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const acquireHelp = `Acquires the lock KEY and prints its token. The lock stays held until its lease
expires or "caddylock release" releases it. It is not renewed unless you pass the
token to "caddylock keep" or "caddylock run --token".
Use this to reserve something, or in scripts that cannot run under "caddylock run".

` + untilHelp + `

With --and, it prints one line for each key, in the order given.

` + poolHelp + `
It then prints the key before each token.

` + cli.ExitHelp

const acquireExample = `
  caddylock acquire staging --until 17:00 --note 'customer demo'

  token=$(caddylock acquire deploy/prod --lease 10m --wait 30s) || exit
  trap 'caddylock release deploy/prod "$token"' EXIT
  trap 'exit 1' INT TERM HUP`

func newAcquire(sys *cli.System) *cobra.Command {
	a := &acquire{sys: sys}
	cmd := sys.Subcommand("acquire KEY [flags]", "Acquires a lock and prints its token", acquireHelp, acquireExample, a.run)
	a.flags = addAcquireFlags(cmd, "the names of the user and of this program")
	a.until = addUntilFlag(cmd.Flags())
	cmd.Flags().BoolVar(&a.json, "json", false, "print a JSON object for each key")
	a.connection = addConnectionFlags(cmd, sys)
	return cmd
}

type acquire struct {
	sys        *cli.System
	flags      *acquireFlags
	until      *untilFlag
	connection *connection
	json       bool
}

func (a *acquire) run(ctx context.Context, args []string) error {
	if err := a.until.check(); err != nil {
		return err
	}
	if _, err := cli.OneKey(args); err != nil && !a.flags.anyOf {
		return a.until.mentionQuotes(err, args)
	}
	req, err := newRequest(a.flags, a.connection, args)
	if err != nil {
		return err
	}
	req.detaches = true
	return req.withClient("", func(locks *client.Client) error {
		all, err := a.take(ctx, req, locks)
		if err != nil {
			return err
		}
		if err := a.print(ctx, inOrder(all, req.keys)); err != nil {
			giveBack(a.sys, locks.Release, all) // The user cannot release the locks without their tokens.
			return err
		}
		all.Detach()
		a.mentionDefaultLease()
		return nil
	})
}

func (a *acquire) take(ctx context.Context, req *request, locks *client.Client) (*client.MultiLock, error) {
	if !a.until.isSet() {
		return req.acquire(ctx, locks, client.WithoutRenewal())
	}
	if a.mayRemark() {
		a.sys.PrintStderr(a.until.understood())
	}
	return a.until.acquire(ctx, req, locks)
}

// mayRemark reports whether a line on standard error leaves the result readable. A script that reads a
// terminal, as through "ssh -t", gets both streams as one.
func (a *acquire) mayRemark() bool {
	if a.flags.quiet || a.json {
		return false
	}
	return !a.printsToTerminal() || prompt.WasTyped(a.sys)
}

func (a *acquire) printsToTerminal() bool { return term.IsTerminal(int(a.sys.Stdout.Fd())) }

// mentionDefaultLease tells a person that the lock will not last. A script captures the token, so it is not told.
func (a *acquire) mentionDefaultLease() {
	chosen := a.until.isSet() || a.flags.set.Changed("lease")
	if !chosen && a.printsToTerminal() && a.mayRemark() {
		a.sys.PrintStderr(fmt.Sprintf("the lock lapses in %.0f s; for longer, use --lease or --until", a.flags.lease.Seconds()))
	}
}

// print prints the tokens, unless a signal has arrived.
func (a *acquire) print(ctx context.Context, held []*client.Lock) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var lines []byte
	for _, lock := range held {
		lines = append(lines, a.format(lock)...)
	}
	if _, err := a.sys.Stdout.Write(lines); err != nil {
		return fmt.Errorf("giving up the lock, because its token cannot be written: %w", err)
	}
	return nil
}

func (a *acquire) format(lock *client.Lock) []byte {
	token := wire.FormatToken(lock.Token())
	if !a.json && a.flags.isPool() {
		return []byte(cli.QuoteKey(lock.Key()) + " " + token + "\n")
	}
	if !a.json {
		return []byte(token + "\n")
	}
	return cli.JSONLine(struct {
		adminapi.Key
		Token   string           `json:"token"`
		Lease   adminapi.Seconds `json:"lease"`
		LeaseMS int64            `json:"lease_ms"` // Deprecated: Lease
	}{adminapi.KeyOf(lock.Key()), token, adminapi.Seconds(a.flags.lease), milliseconds(a.flags.lease)})
}
