package commands

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

const releaseHelp = `Releases the lock KEY with TOKEN. A TOKEN of - is read from standard input. If the
lock has already ended, the exit code is 79, and the error says whether the key has a
new holder. With access rules, releasing another client's lock needs "allow release".

` + cli.ExitHelp

const releaseExample = `
  caddylock release deploy/prod "$token"
  caddylock release deploy/prod - <token.txt`

func newRelease(sys *cli.System) *cobra.Command {
	var c *connection
	cmd := sys.Subcommand("release KEY TOKEN [flags]", "Releases a lock by its token", releaseHelp, releaseExample,
		func(ctx context.Context, args []string) error {
			key, token, err := keyAndToken(sys, args)
			if err != nil {
				return err
			}
			return c.withClient(func(locks *client.Client) error {
				return unwrapNotHeld(locks.Release(ctx, key, token))
			})
		})
	c = addConnectionFlags(cmd, sys)
	return cmd
}

// unwrapNotHeld strips the wrapping from a NotHeldError, whose own message is complete.
func unwrapNotHeld(err error) error {
	if notHeld, ok := errors.AsType[*client.NotHeldError](err); ok {
		return notHeld
	}
	return err
}
