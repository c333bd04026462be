package godriver

import (
	"context"
	"errors"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
)

// campaign runs a candidate. The command resign cancels its context.
func (c *call) campaign(locks *client.Client) error {
	e, err := election.New(locks, c.fields.Get("key"), c.electionOptions()...)
	if err != nil {
		return err
	}

	if c.fields.Get("background") == "true" {
		stop := e.Start(c.ctx, c.lead)
		<-c.ctx.Done()
		stop()
		return nil
	}

	if err := e.Run(c.ctx, c.lead); !errors.Is(err, context.Canceled) {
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
		election.WithErrorHandler(func(err error) {
			c.result("message", err)
			c.print("reported")
		}),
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
	case err := <-c.leave:
		return err
	case <-ctx.Done():
		c.print("told")
		return nil
	}
}
