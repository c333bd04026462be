package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

// No timer fires between the suspension and the check, as in a process that has just woken up.
func TestCheckShowsALossBeforeTheContextEnds(t *testing.T) {
	onEverySystem(t, func(t *testing.T, fx *fixture, c *client.Client, _ bool) {
		type work = func(context.Context) error
		long := client.WithLease(time.Hour)
		for name, under := range map[string]func(key string, fn work) error{
			"Do":    func(key string, fn work) error { return c.Do(t.Context(), key, fn) },
			"DoAll": func(key string, fn work) error { return c.DoAll(t.Context(), []string{key, key + "/2"}, fn) },
			"Lock":  func(key string, fn work) error { return fn(fx.acquire(c, key).Context()) },
			"MultiLock": func(key string, fn work) error {
				locks, err := c.AcquireAll(t.Context(), []string{key, key + "/2"})
				checkIs(t, err, nil)
				return fn(locks.Context())
			},
			"outer": func(key string, fn work) error {
				return c.Do(t.Context(), key, func(ctx context.Context) error { return c.Do(ctx, "inner", fn, long) })
			},
		} {
			err := under(name, func(ctx context.Context) error {
				derived, cancel := context.WithCancelCause(ctx) // An errgroup derives its context like this.
				defer cancel(nil)
				checkIs(t, client.Check(derived), nil)

				c.Suspend(32 * time.Second)
				checkIs(t, derived.Err(), nil)
				loss := client.Check(derived)
				checkIs(t, loss, client.ErrLeaseOver)
				return loss
			})
			checkIs(t, err, client.ErrLost)
		}
	})
}

func TestCheckReturnsTheCauseOfAnEndedContext(t *testing.T) {
	withClient(t, func(t *testing.T, _ *fixture, c *client.Client) {
		errStop := errors.New("stop")
		check := func(ctx context.Context) error {
			ctx, cancel := context.WithCancelCause(ctx)
			checkIs(t, client.Check(ctx), nil)
			cancel(errStop)
			return client.Check(ctx)
		}
		checkIs(t, check(t.Context()), errStop)
		checkIs(t, c.Do(t.Context(), "k", check), errStop)
	})
}

func TestCheckFailsInWorkThatABlockHasLeftBehind(t *testing.T) {
	withClient(t, func(t *testing.T, _ *fixture, c *client.Client) {
		var left context.Context
		checkIs(t, c.Do(t.Context(), "k", func(ctx context.Context) error {
			left = ctx
			return nil
		}), nil)
		checkIs(t, client.Check(left), context.Canceled)
		checkIs(t, client.Check(context.WithoutCancel(left)), nil)
	})
}

func TestCheckThatNoticesALossRunsTheHook(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.allowLeftovers = true // The server's clock does not jump.
		var events logRecorder
		c := fx.client([]string{nodeA}, client.WithHook(func(_ context.Context, e client.Event) { events.add(string(e.Kind)) }))
		ctx := fx.acquire(c, "k").Context()

		c.Suspend(32 * time.Second)
		checkIs(t, client.Check(ctx), client.ErrLost)
		checkEqual(t, "events", strings.Join(events.lines, " "), "acquire hold")
	})
}
