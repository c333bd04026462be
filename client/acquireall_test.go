package client_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// acquireAll acquires the keys a, b and c, or fails the test.
func (fx *fixture) acquireAll(c *client.Client, opts ...client.LockOption) *client.MultiLock {
	fx.t.Helper()
	all, err := c.AcquireAll(fx.t.Context(), []string{"c", "a", "b"}, opts...)
	if err != nil {
		fx.t.Fatal(err)
	}
	for i, lock := range all.Locks() {
		checkEqual(fx.t, "key", fx.track(lock).Key(), "abc"[i:i+1])
	}
	return all
}

func TestAcquireAllInOppositeOrdersDoesNotDeadlock(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.hold("a", time.Second)
		fx.hold("b", time.Second)
		var callers sync.WaitGroup
		for _, list := range []string{"a b", "b a"} {
			callers.Go(func() {
				keys := strings.Fields(list)
				checkIs(t, c.DoAll(t.Context(), keys, func(ctx context.Context) error {
					for _, key := range keys {
						token, _ := fx.holder(key)
						checkEqual(t, "token", client.TokenFor(ctx, key), token)
					}
					return ctx.Err()
				}, client.WithWait(time.Minute)), nil)
				checkEqual(t, "the caller's list", strings.Join(keys, " "), list)
			})
		}
		callers.Wait()
		fx.checkIdle("after DoAll")
	})
}

func TestAcquireAllRejectsBadLists(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for want, keys := range map[string][]string{
			"the list of keys is empty":    nil,
			`"a": the key is listed twice`: {"a", "b", "a"},
			"must not contain":             {"a", "z\n"},
		} {
			checkSays(t, c.DoAll(t.Context(), keys, nil), want)
		}
		checkEqual(t, "acquires", len(fx.requests(wire.OpAcquire)), 0)
	})
}

func TestFailedAcquireAllHoldsNothing(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		want  error
		after time.Duration
		fault func(fx *fixture, cancel func())
	}{
		{client.ErrHeld, time.Minute, func(*fixture, func()) {}},
		{client.ErrLost, 10 * time.Second, func(fx *fixture, _ func()) { fx.free("a") }},
		{context.Canceled, 3 * time.Second, func(_ *fixture, cancel func()) { cancel() }},
		{client.ErrClosed, 3 * time.Second, func(fx *fixture, _ func()) { fx.closeClients() }},
	} {
		t.Run(tc.want.Error(), func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				time.Sleep(time.Second)
				fx.hold("b", 2*time.Second)
				fx.hold("c", time.Hour)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				time.AfterFunc(3*time.Second, func() { tc.fault(fx, cancel) })
				start := time.Now()
				_, err := c.AcquireAll(ctx, []string{"a", "b", "c"}, client.WithWait(time.Minute), client.WithAtLeast(time.Hour))
				checkIs(t, err, tc.want)
				checkEqual(t, "time", time.Since(start), tc.after)
				checkEqual(t, "lease of an early key", fx.requests(wire.OpAcquire)[1].Lease, client.DefaultLease)
				fx.free("c")
				fx.checkIdle("after the failure")
			})
		})
	}
}

func TestAcquireAllFailsIfItCannotExtendAnEarlyKey(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.intercept("", sequence(wire.OpKeep, served, denied))
		_, err := c.AcquireAll(t.Context(), []string{"a", "b", "c"}, client.WithAtLeast(time.Hour))
		checkIs(t, err, client.CodeDenied)
		fx.checkIdle("after the failure")
	})
}

func TestAcquireAllCountsTimesFromTheLastGrant(t *testing.T) {
	t.Parallel()
	leave := func(*client.MultiLock) {}
	for name, tc := range map[string]struct {
		option client.LockOption
		then   func(*client.MultiLock)
		lasts  time.Duration
		want   error
	}{
		"crash":      {client.WithAtLeast(time.Minute), (*client.MultiLock).Detach, time.Minute, client.ErrReleased},
		"release":    {client.WithAtLeast(time.Second), func(m *client.MultiLock) { _ = m.Release(context.Background()) }, time.Second, client.ErrReleased},
		"at most":    {client.WithAtMost(time.Minute), leave, time.Minute, client.ErrHeldTooLong},
		"no renewal": {client.WithoutRenewal(), leave, client.DefaultLease, client.ErrLeaseOver},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				fx.hold("c", 92*time.Second)
				all := fx.acquireAll(c, tc.option)
				tc.then(all)
				fx.checkFreedAt(time.Now().Add(tc.lasts), "a", "b", "c")
				checkIs(t, all.Err(), tc.want)
			})
		})
	}
}

func TestLossOfOneKeyEndsMultiLock(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		all := fx.acquireAll(c)
		checkEqual(t, "renewals", len(fx.requests(wire.OpKeep)), 0)
		time.Sleep(time.Minute)
		checkIs(t, all.Err(), nil)
		checkEqual(t, "Held", all.Held(), true)
		fx.free("b")
		time.Sleep(time.Minute)
		checkEqual(t, "Held of the other key", all.Locks()[0].Held(), true)
		checkEqual(t, "Held after the loss", all.Held(), false)
		checkEqual(t, "Done", all.Done(), all.Context().Done())
		checkIs(t, context.Cause(all.Context()), client.ErrLost)
		checkEqual(t, "locks that protect the work while it stops", c.Stats().Held, 2)
		checkSays(t, all.Release(t.Context()), "lost")
		checkIs(t, all.Err(), client.ErrLost)
		fx.checkIdle("after the release")
	})
}

func TestLossIsPrintedOnce(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for _, result := range []func(context.Context) error{
			context.Cause,
			context.Context.Err,
			func(ctx context.Context) error { return fmt.Errorf("writing: %w", context.Cause(ctx)) },
		} {
			work := func(ctx context.Context) error {
				fx.free("b")
				time.Sleep(time.Minute)
				checkIs(t, context.Cause(ctx), client.ErrLost)
				return result(ctx)
			}
			for _, err := range []error{c.Do(t.Context(), "b", work), c.DoAll(t.Context(), []string{"a", "b"}, work)} {
				checkIs(t, err, client.ErrLost)
				checkSays(t, err, "lost")
			}
		}
	})
}

func TestDoAllLogsOnlyFailedReleases(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA}, logTo(log.add))
		fx.intercept("", sequence(wire.OpRelease, denied, served))
		checkIs(t, c.DoAll(t.Context(), []string{"a", "b", "c"}, func(context.Context) error { return nil }), nil)
		checkEqual(t, "warnings", log.count("could not release"), 1)
		time.Sleep(client.DefaultLease)
	})
}

func TestTokenForFindsOuterLocks(t *testing.T) {
	withClient(t, func(t *testing.T, _ *fixture, c *client.Client) {
		checkIs(t, c.Do(t.Context(), "a", func(outer context.Context) error {
			return c.Do(outer, "b", func(ctx context.Context) error {
				checkEqual(t, "outer token", client.TokenFor(ctx, "a"), client.TokenFrom(outer))
				checkEqual(t, "inner token", client.TokenFor(ctx, "b"), client.TokenFrom(outer)+1)
				checkEqual(t, "token of another key", client.TokenFor(ctx, "c"), 0)
				return nil
			})
		}), nil)
	})
}

func TestAcquireAllFailsIfItLosesAKeyWhileExtendingAnother(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.intercept("", sequence(wire.OpKeep, func(r *wire.Request) action {
			return action{ignore: string(r.Key) == "a" && c.Stats().Lost == 0}
		}))
		time.AfterFunc(time.Millisecond, func() { fx.free("b") })
		_, err := c.AcquireAll(t.Context(), []string{"a", "b"}, client.WithLease(3*time.Second), client.WithAtLeast(time.Minute))
		checkIs(t, err, client.ErrLost)
		fx.checkIdle("after the failure")
	})
}

// The command line relies on this for "acquire KEY --try --lease 1ms".
func TestAcquireAllOfOneKeyReturnsAnExpiredGrantLikeAcquire(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.intercept("", sequence(wire.OpAcquire, withAction(action{delay: 2 * time.Millisecond})))
		opts := []client.LockOption{client.WithLease(time.Millisecond), client.WithoutWait(), client.WithoutRenewal()}
		checkIs(t, fx.acquire(c, "a", opts...).Err(), client.ErrLost)
		all, err := c.AcquireAll(t.Context(), []string{"b"}, opts...)
		if err != nil {
			t.Fatal(err)
		}
		checkIs(t, all.Err(), client.ErrLost)
	})
}

func TestMultiLockReportsAndRenewsAllLeases(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		m, err := c.AcquireAll(t.Context(), []string{"a", "b"})
		checkIs(t, err, nil)
		checkIs(t, m.Renew(t.Context(), time.Hour), nil)
		mustRenew(t, m.Locks()[1], 2*time.Hour)
		checkEqual(t, "lease left", m.LeaseLeft(), time.Hour)
		checkEqual(t, "held", m.Held(), true)
		fx.release(m.Locks()[1])
		checkEqual(t, "lease left after a release", m.LeaseLeft(), 0)
		checkIs(t, m.Check(), client.ErrReleased)
	})
}
