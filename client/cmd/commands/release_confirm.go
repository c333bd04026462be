package commands

import (
	"context"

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
		holder, err := showHolder(ctx, c.sys, locks, key)
		if err != nil {
			return err
		}

		c.sys.PrintStderr("warning: the holder may still be working, and the next one would start beside it; stop a running job first")
		question := "Release this lock?"
		if holder.Holders > 1 {
			question = "Release only the lock of this first holder?"
		}
		if err := prompt.Confirm(ctx, c.sys, question); err != nil {
			return err
		}
		return unwrapNotHeld(releaseWithin(ctx, locks, key, holder.Token, c.unavailableAfter))
	})
}
