package commands

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
)

const releaseHelp = `Releases the lock KEY with TOKEN. A TOKEN of - is read from standard input. If the
lock has already ended, the exit code is 79, and the error says whether the key has a
new holder. With access rules, releasing another client's lock needs "allow release".
In an outage it tries for 5s, or for --unavailable-after if that is longer.

At a shell's prompt you can leave out TOKEN. The command then shows the holder and its note,
and asks. That needs the right to query KEY. A script must pass TOKEN.

` + cli.ExitHelp

const releaseExample = `
  caddylock release deploy/prod "$token"
  caddylock release deploy/prod - <token.txt
  caddylock release staging`

func newRelease(sys *cli.System) *cobra.Command {
	var c *connection
	cmd := sys.Subcommand("release KEY [TOKEN] [flags]", "Releases a lock by its token", releaseHelp, releaseExample,
		func(ctx context.Context, args []string) error {
			c.options = c.naming("") // The history compares this name with the holder's.
			typed := prompt.WasTyped(sys)
			if typed {
				c.options = append(c.options, private.Manual)
			}
			if len(args) == 1 && typed {
				return releaseAfterAsking(ctx, c, args)
			}
			key, token, err := keyAndToken(sys, args)
			if err != nil {
				return err
			}
			return c.withClient(func(locks *client.Client) error {
				return unwrapNotHeld(releaseWithin(ctx, locks, key, token, c.unavailableAfter))
			})
		})
	c = addConnectionFlags(cmd, sys)
	return cmd
}

// releaseWithin repeats a release that finds no server, until limit has passed.
func releaseWithin(ctx context.Context, locks *client.Client, key string, token uint64, limit time.Duration) error {
	began := time.Now()
	for {
		err := locks.Release(ctx, key, token)
		outage := errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrRefused)
		if !outage || ctx.Err() != nil || time.Since(began) >= limit {
			return err
		}
	}
}

// unwrapNotHeld strips the wrapping from a NotHeldError, whose own message is complete.
func unwrapNotHeld(err error) error {
	if notHeld, ok := errors.AsType[*client.NotHeldError](err); ok {
		return notHeld
	}
	return err
}
