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

// Every pair of endings meets one lock, in the same instant and one after the other.
func TestALockEndsOnceAndForOneReason(t *testing.T) {
	t.Parallel()
	endings := map[string]func(*world, *client.Client, *client.Lock){
		"release": func(w *world, _ *client.Client, l *client.Lock) { _ = l.Release(w.t.Context()) },
		"detach":  func(_ *world, _ *client.Client, l *client.Lock) { l.Detach() },
		"close":   func(w *world, c *client.Client, _ *client.Lock) { _ = c.Close(w.t.Context()) },
		"expiry":  func(*world, *client.Client, *client.Lock) { time.Sleep(time.Second) },
		"not held": func(w *world, _ *client.Client, l *client.Lock) {
			w.let("k")
			_ = l.Keep(w.t.Context(), time.Second)
		},
	}
	for firstName, first := range endings {
		for secondName, second := range endings {
			for _, gap := range []time.Duration{0, time.Second} {
				t.Run(fmt.Sprint(firstName, ", ", secondName, " after ", gap), func(t *testing.T) {
					play(t, []string{nodeA}, func(t *testing.T, w *world) {
						c := w.client([]string{nodeA})
						lock := w.acquire(c, "k", client.WithLease(time.Second), client.WithoutRenewal())
						ctx := lock.Context()
						go first(w, c, lock)
						time.AfterFunc(gap, func() { second(w, c, lock) })
						endOf(t, lock)
						reason := lock.Err()
						time.Sleep(3 * time.Second)
						equal(t, "reason", lock.Err(), reason)
						equal(t, "cause", context.Cause(ctx), reason)
						if s, n := c.Stats(), len(w.requests(wire.OpRelease)); s.Held != 0 || s.Lost > 1 || n > 1 {
							t.Errorf("%d releases were sent: %+v", n, s)
						}
					})
				})
			}
		}
	}
}

func TestAKeepAnsweredAfterTheReleaseDoesNotReviveTheLock(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		lock := w.acquire(w.client([]string{nodeA}), "k")
		deadline := lock.Deadline()
		w.on("", once(wire.OpKeep, action{late: time.Second / 2}))
		time.AfterFunc(time.Second/4, func() { w.release(lock) })
		matches(t, lock.Keep(t.Context(), time.Hour), client.ErrReleased)
		equal(t, "change of the deadline", lock.Deadline().Sub(deadline), 0)
		matches(t, context.Cause(lock.Context()), client.ErrReleased)
	})
}

func TestAKeepThatGivesUpBehindAnotherLeavesTheOrderIntact(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		lock, start := w.acquire(w.client([]string{nodeA}), "k"), time.Now()
		w.on("", once(wire.OpKeep, action{late: time.Second / 2}))
		go func() { matches(t, lock.Keep(t.Context(), time.Hour), nil) }()
		synctest.Wait()
		matches(t, lock.Keep(w.within(time.Second/4), time.Second), context.DeadlineExceeded)
		keep(t, lock, time.Minute)
		equal(t, "deadline", lock.Deadline().Sub(start), time.Minute+time.Second/2)
	})
}

func TestASecondCloseWaitsForTheFirstOrForItsOwnContext(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c, start := w.client([]string{nodeA}), time.Now()
		w.acquire(c, "k")
		w.on("", once(wire.OpRelease, action{late: time.Second / 2}))
		go func() { matches(t, c.Close(t.Context()), nil) }()
		synctest.Wait()
		matches(t, c.Close(w.within(time.Second/4)), context.DeadlineExceeded)
		matches(t, c.Close(t.Context()), nil)
		equal(t, "duration of Close", time.Since(start), time.Second/2)
	})
}

func TestAnAcquireThatIsCancelledDuringCloseIsWithdrawnOnce(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA})
		w.hold("k", time.Minute)
		ctx, cancel := context.WithCancel(t.Context())
		got := w.acquireLater(ctx, c, "k")
		time.Sleep(time.Second)
		cancel()
		matches(t, c.Close(t.Context()), nil)
		equal(t, "lock", await(t, got).lock, nil)
		equal(t, "cancels", len(w.requests(wire.OpCancel)), 1)
		w.let("k")
	})
}

// New locks share one timer, which must start again for each batch.
func TestEveryLockOfEveryBatchEndsOnTime(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA})
		for _, lease := range []time.Duration{time.Second, 50 * time.Millisecond} {
			for early := range 3 {
				start := time.Now()
				var locks []*client.Lock
				for i := range 3 {
					locks = append(locks, w.acquire(c, fmt.Sprint(i), client.WithLease(lease), client.WithoutRenewal()))
				}
				w.release(locks[early])
				equal(t, "locks held", c.Stats().Held, 2)
				for _, lock := range slices.Delete(locks, early, early+1) {
					equal(t, "end of the lock", endOf(t, lock).Sub(start), lease)
				}
				synctest.Wait()
			}
		}
	})
}
