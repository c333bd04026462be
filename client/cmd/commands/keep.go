package commands

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

const keepHelp = `Renews the lock KEY with TOKEN, so that it expires --lease from now. The token does
not change. A TOKEN of - is read from standard input. If the lock has already ended,
the exit code is 79, and the error says whether the key has a new holder.

` + cli.ExitHelp

const keepExample = `
  caddylock keep deploy/prod "$token" --lease 10m`

func newKeep(sys *cli.System) *cobra.Command {
	var c *connection
	var lease time.Duration
	cmd := sys.Subcommand("keep KEY TOKEN [flags]", "Renews the lease of a lock by its token", keepHelp, keepExample,
		func(ctx context.Context, args []string) error {
			key, token, err := keyAndToken(sys, args)
			if err != nil {
				return err
			}
			return c.withClient(func(locks *client.Client) error {
				return unwrapNotHeld(locks.Renew(ctx, key, token, lease))
			})
		})
	addLeaseFlag(cmd, &lease)
	c = addConnectionFlags(cmd, sys)
	return cmd
}
