package godriver

import (
	"context"
	"errors"
	"fmt"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
)

// campaign runs a candidate. The command resign cancels its context.
func (c *call) campaign(locks *client.Client) error {
	e, err := election.New(locks, c.fields.Get("key"), c.electionOptions()...)
	if err != nil {
		return err
	}
	return c.untilResigned(func() error { return e.Run(c.ctx, c.lead) }, func() func() { return e.Start(c.ctx, c.lead) })
}

// untilResigned uses the awaited form of an election or a spread, or the one in the background.
func (c *call) untilResigned(run func() error, start func() (stop func())) error {
	if c.fields.Get("background") == "true" {
		stop := start()
		<-c.ctx.Done()
		stop()
		return nil
	}

	if err := run(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func (c *call) leader(locks *client.Client, key string) error {
	leader, err := must(election.New(locks, key)).Leader(c.ctx)
	if err != nil && !errors.Is(err, election.ErrNoLeader) {
		return err
	}
	c.result("token", leader.Token)
	c.result("name", leader.Name)
	c.result("note", leader.Note)
	return nil
}

func (c *call) electionOptions() []election.Option {
	opts := []election.Option{
		election.WithLease(c.duration("lease", client.DefaultLease)),
		election.WithInterval(c.duration("interval", election.DefaultInterval)),
		election.WithNote(c.fields.Get("note")),
		election.WithErrorHandler(func(err error) { fmt.Println(c.id, "reported", field("message", err)) }),
	}
	if c.fields.Has("margin") {
		opts = append(opts, election.WithMargin(c.duration("margin", 0)))
	}
	return opts
}

func (c *call) lead(ctx context.Context) error {
	c.result("token", client.TokenFrom(ctx))
	c.print("entered")

	select {
	case err := <-c.leaveOf(""):
		return err
	case <-ctx.Done():
		c.print("told")
		return nil
	}
}
