package godriver

import (
	"context"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
)

// spread runs a replica. The command resign cancels its context.
func (c *call) spread(locks *client.Client) error {
	s, err := election.NewSpread(locks, c.fields.Get("group"), c.list("keys"), c.electionOptions()...)
	if err != nil {
		return err
	}
	return c.untilResigned(func() error { return s.Run(c.ctx, c.work) }, func() func() { return s.Start(c.ctx, c.work) })
}

func (c *call) work(ctx context.Context, key string) error {
	announce := func(outcome string) {
		fmt.Println(c.id, outcome, field("key", key), field("token", client.TokenFrom(ctx)), field("at", time.Now().UnixMilli()))
	}
	announce("entered")

	select {
	case err := <-c.leaveOf(key):
		return err
	case <-ctx.Done():
	}
	announce("told")
	if c.fields.Get("stubborn") == "true" {
		if err := <-c.leaveOf(key); err != nil {
			return err
		}
	}
	return ctx.Err()
}
