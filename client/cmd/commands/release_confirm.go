package commands

import (
	"context"
	"errors"
	"fmt"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
)

// releaseAfterAsking shows the holder of a key, and releases its lock if the user agrees. It uses the token
// of that holder, so it cannot end a lock that was granted while the question was open.
func releaseAfterAsking(ctx context.Context, c *connection, args []string) error {
	key, err := cli.OneKey(args)
	if err != nil {
		return err
	}

	return c.withClient(func(locks *client.Client) error {
		holder, err := blockerOf(ctx, locks, key)
		switch {
		case errors.Is(err, client.ErrRefused):
			return fmt.Errorf("%w; to release the lock without a query, pass its token", err)
		case err != nil:
			return err
		case holder.Holders == 0:
			return cli.ExitErrorf(cli.ExitNotHeld, "%q is not held", key)
		}

		c.sys.PrintStderr(fmt.Sprintf("%q is %s", key, holder))
		question := "Release this lock?"
		if holder.Holders > 1 {
			c.sys.PrintStderr(fmt.Sprintf("to release another holder's lock, pass the token that '%s show' lists", c.sys.Name))
			question = "Release only the lock of this first holder?"
		}
		if err := prompt.Confirm(ctx, c.sys, question); err != nil {
			return err
		}
		return unwrapNotHeld(releaseWithin(ctx, locks, key, holder.Token, c.unavailableAfter))
	})
}
