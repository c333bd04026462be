package client_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Every pair of ways to end a lock is applied, both simultaneously and in sequence.
func TestLockEndsOnceWithOneReason(t *testing.T) {
	t.Parallel()
	endings := map[string]func(*fixture, *client.Client, *client.Lock){
		"release": func(fx *fixture, _ *client.Client, l *client.Lock) { _ = l.Release(fx.t.Context()) },
		"detach":  func(_ *fixture, _ *client.Client, l *client.Lock) { l.Detach() },
		"close":   func(fx *fixture, c *client.Client, _ *client.Lock) { _ = c.Close(fx.t.Context()) },
		"expiry":  func(*fixture, *client.Client, *client.Lock) { time.Sleep(time.Second) },
		"not held": func(fx *fixture, _ *client.Client, l *client.Lock) {
			fx.free("k")
			_ = l.Keep(fx.t.Context(), time.Second)
		},
	}
	for firstName, first := range endings {
		for secondName, second := range endings {
			for _, gap := range []time.Duration{0, time.Second} {
				t.Run(fmt.Sprint(firstName, ", ", secondName, " after ", gap), func(t *testing.T) {
					simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
						c := fx.client([]string{nodeA})
						lock := fx.acquire(c, "k", client.WithLease(time.Second), client.WithoutRenewal())
						ctx := lock.Context()
						go first(fx, c, lock)
						time.AfterFunc(gap, func() { second(fx, c, lock) })
						awaitEnd(t, lock)
						reason := lock.Err()
						time.Sleep(3 * time.Second)
						checkEqual(t, "reason", lock.Err(), reason)
						checkEqual(t, "cause", context.Cause(ctx), reason)
						if s, n := c.Stats(), len(fx.requests(wire.OpRelease)); s.Held != 0 || s.Lost > 1 || n > 1 {
							t.Errorf("got %d releases and %+v, want no held lock, and at most one release and one loss", n, s)
						}
					})
				})
			}
		}
	}
}

func TestKeepAnsweredAfterReleaseDoesNotReviveLock(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		lock := fx.acquire(fx.client([]string{nodeA}), "k")
		deadline := lock.Deadline()
		fx.intercept("", once(wire.OpKeep, action{delay: time.Second / 2}))
		time.AfterFunc(time.Second/4, func() { fx.release(lock) })
		checkIs(t, lock.Keep(t.Context(), time.Hour), client.ErrReleased)
		checkEqual(t, "change of the deadline", lock.Deadline().Sub(deadline), 0)
		checkIs(t, context.Cause(lock.Context()), client.ErrReleased)
	})
}

func TestCancelledKeepDoesNotReorderOthers(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		lock, start := fx.acquire(fx.client([]string{nodeA}), "k"), time.Now()
		fx.intercept("", once(wire.OpKeep, action{delay: time.Second / 2}))
		go func() { checkIs(t, lock.Keep(t.Context(), time.Hour), nil) }()
		synctest.Wait()
		checkIs(t, lock.Keep(fx.timeout(time.Second/4), time.Second), context.DeadlineExceeded)
		mustKeep(t, lock, time.Minute)
		checkEqual(t, "deadline", lock.Deadline().Sub(start), time.Minute+time.Second/2)
	})
}

func TestSecondCloseWaitsForFirstOrOwnContext(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c, start := fx.client([]string{nodeA}), time.Now()
		fx.acquire(c, "k")
		fx.intercept("", once(wire.OpRelease, action{delay: time.Second / 2}))
		go func() { checkIs(t, c.Close(t.Context()), nil) }()
		synctest.Wait()
		checkIs(t, c.Close(fx.timeout(time.Second/4)), context.DeadlineExceeded)
		checkIs(t, c.Close(t.Context()), nil)
		checkEqual(t, "duration of Close", time.Since(start), time.Second/2)
	})
}

func TestAcquireCancelledDuringCloseSendsOneCancel(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Minute)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k")
		time.Sleep(time.Second)
		cancel()
		checkIs(t, c.Close(t.Context()), nil)
		checkEqual(t, "lock", await(t, got).lock, nil)
		checkEqual(t, "cancels", len(fx.requests(wire.OpCancel)), 1)
		fx.free("k")
	})
}

// New locks share one timer, which must start again for each batch.
func TestLocksThatShareTimerExpireOnTime(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for _, lease := range []time.Duration{time.Second, 50 * time.Millisecond} {
			for early := range 3 {
				start := time.Now()
				var locks []*client.Lock
				for i := range 3 {
					locks = append(locks, fx.acquire(c, fmt.Sprint(i), client.WithLease(lease), client.WithoutRenewal()))
				}
				fx.release(locks[early])
				checkEqual(t, "locks held", c.Stats().Held, 2)
				for _, lock := range slices.Delete(locks, early, early+1) {
					checkEqual(t, "end of the lock", awaitEnd(t, lock).Sub(start), lease)
				}
				synctest.Wait()
			}
		}
	})
}
