package client_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// checkFreedAt waits for the given time, and checks that the server frees the keys exactly then.
func (fx *fixture) checkFreedAt(at time.Time, keys ...string) {
	fx.t.Helper()
	time.Sleep(time.Until(at) - time.Nanosecond)
	for _, key := range keys {
		if token, _ := fx.holder(key); token == 0 {
			fx.t.Errorf("%q was freed too early", key)
		}
	}
	time.Sleep(time.Nanosecond)
	fx.checkIdle("at the end of the hold")
}

func TestAtLeastOutlastsTheLock(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*fixture, *client.Client, *client.Lock){
		"release": func(fx *fixture, _ *client.Client, l *client.Lock) { fx.release(l) },
		"close":   func(fx *fixture, c *client.Client, _ *client.Lock) { checkIs(fx.t, c.Close(fx.t.Context()), nil) },
		"crash":   func(_ *fixture, _ *client.Client, l *client.Lock) { l.Detach() },
		"short keep and crash": func(fx *fixture, _ *client.Client, l *client.Lock) {
			mustRenew(fx.t, l, time.Second)
			l.Detach()
		},
		"retried release": func(fx *fixture, _ *client.Client, l *client.Lock) {
			fx.intercept("", once(wire.OpKeep, action{ignore: true}))
			fx.release(l)
		},
	} {
		for _, work := range []time.Duration{0, 65 * time.Second} {
			t.Run(fmt.Sprint(name, " after ", work), func(t *testing.T) {
				withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
					fx.hold("k", 7*time.Second)
					lock := fx.acquire(c, "k", client.WithAtLeast(5*time.Minute))
					until := time.Now().Add(5 * time.Minute)
					time.Sleep(work)
					end(fx, c, lock)
					checkIs(t, lock.Err(), client.ErrReleased)
					fx.checkFreedAt(until, "k")
				})
			})
		}
	}
}

func TestAtLeastExtendsTheDeadlineOnlyWhileItLasts(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		lock := fx.acquire(c, "k", client.WithAtLeast(time.Minute))
		for _, want := range []time.Duration{60, 40, 30} {
			checkEqual(t, "remaining lease", time.Until(lock.Deadline()), want*time.Second)
			time.Sleep(20 * time.Second)
			synctest.Wait()
		}
		fx.release(lock)
		fx.checkIdle("after a release at the end of the time")
	})
}

func TestReleaseShortensLeaseToAtLeast(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.release(fx.acquire(c, "k", client.WithAtLeast(time.Second)))
		checkEqual(t, "final", fx.requests(wire.OpKeep)[0].Final, true)
		fx.checkFreedAt(time.Now().Add(time.Second), "k")
	})
}

func TestLateRenewalDoesNotOutlastAtLeast(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		until := time.Now().Add(15 * time.Second)
		lock := fx.acquire(c, "k", client.WithAtLeast(15*time.Second), client.WithLease(33*time.Second))
		fx.intercept("", sequence(wire.OpKeep, func(*wire.Request) action {
			time.Sleep(500 * time.Millisecond)
			return action{}
		}, served))
		time.Sleep(11100 * time.Millisecond)
		fx.release(lock)
		fx.checkFreedAt(until, "k")
	})
}

func TestAtLeastSurvivesReplay(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		c := fx.client(nodes)
		fx.intercept("", once(wire.OpAcquire, action{resetAfter: true}))
		fx.release(fx.acquire(c, "k", client.WithAtLeast(time.Minute)))
		fx.activate(nodeB)
		fx.checkFreedAt(time.Now().Add(time.Minute), "k")
		checkEqual(t, "changes of the active node", c.Stats().Moves, 1)
	})
}

func TestAtMostEndsAndReleasesTheLock(t *testing.T) {
	t.Parallel()
	for name, renewal := range map[string]response{"renewed": served, "renewal hangs": ignored} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, _ *client.Client) {
				var log logRecorder
				c := fx.client([]string{nodeA}, logTo(log.add))
				fx.intercept("", sequence(wire.OpKeep, renewal))
				fx.hold("k", time.Second)
				err := c.Do(t.Context(), "k", func(ctx context.Context) error {
					fx.checkFreedAt(time.Now().Add(12*time.Second), "k")
					checkIs(t, context.Cause(ctx), client.ErrHeldTooLong)
					return nil
				}, client.WithAtLeast(12*time.Second), client.WithAtMost(12*time.Second))
				checkIs(t, err, client.ErrLost, client.ErrHeldTooLong)
				checkEqual(t, "failed releases", log.count("could not release"), 0)
			})
		})
	}
}

func TestAtMostLeavesDetachedLockAlone(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.release(fx.acquire(c, "k", client.WithAtMost(time.Hour)))
		fx.checkIdle("after an early release")
		fx.acquire(c, "k", client.WithAtMost(time.Second)).Detach()
		fx.checkFreedAt(time.Now().Add(client.DefaultLease), "k")
	})
}

func TestBadLimitsAndBoundsHoldNothing(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for want, opts := range map[string][]client.LockOption{
			"limit of 0 holders":                  {client.Limit(0)},
			"limit of -1 holders":                 {client.Limit(-1)},
			"must be from 1 to 1000000":           {client.Limit(client.MaxLimit + 1)},
			"at-least time of 0s":                 {client.WithAtLeast(0)},
			"at-most time of -1s":                 {client.WithAtMost(-time.Second)},
			"exceeds the at-most time":            {client.WithAtLeast(time.Minute), client.WithAtMost(time.Second)},
			"at-least time exceeds the max_lease": {client.WithAtLeast(2 * time.Hour)},
			"the lease exceeds the max_lease":     {client.WithAtLeast(time.Minute), client.WithLease(2 * time.Hour)},
		} {
			_, err := c.Acquire(t.Context(), "k", opts...)
			checkSays(t, err, want)
			_, err = c.AcquireAll(t.Context(), []string{"a", "b"}, opts...)
			checkSays(t, err, want)
			fx.checkIdle(want)
		}
		checkEqual(t, "lookups", len(fx.requests(wire.OpWho)), 0)
	})
}

func TestConcurrentKeepsDoNotOutlastAtLeast(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		start := time.Now()
		lock := fx.acquire(c, "k", client.WithAtLeast(time.Minute))
		fx.intercept("", sequence(wire.OpKeep, func(r *wire.Request) action {
			return action{ignore: !r.Final && time.Since(start) < 2*time.Second}
		}))
		for range 2 { // one retries, and the other waits for its turn
			go func() { checkIs(t, lock.Renew(t.Context(), time.Hour), client.ErrReleased) }()
		}
		synctest.Wait()
		fx.release(lock)
		fx.checkFreedAt(start.Add(time.Minute), "k")
	})
}
