package client_test

import (
	"context"
	"errors"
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
			_ = l.Renew(fx.t.Context(), time.Second)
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

func TestDetachedLockCanBeKeptAndReleasedByToken(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		one, two := fx.client([]string{nodeA}), fx.client([]string{nodeA})
		fx.history.allowForeignTokens = true
		lock := fx.acquire(one, "k")
		lock.Detach()
		<-lock.Done()
		checkIs(t, lock.Err(), client.ErrReleased)
		if err := one.Close(t.Context()); err != nil {
			t.Errorf("closing: %v", err)
		}
		if err := two.Renew(t.Context(), "k", lock.Token(), time.Minute); err != nil {
			t.Errorf("keeping by token: %v", err)
		}
		time.Sleep(50 * time.Second)
		if token, _ := fx.holder("k"); token != lock.Token() {
			t.Errorf("got holder %d, want %d", token, lock.Token())
		}
		if err := two.Release(t.Context(), "k", lock.Token()); err != nil {
			t.Errorf("releasing by token: %v", err)
		}
	})
}

func TestErrReportsExpiryBeforeTimerFires(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		held := 0
		for range 200 {
			lock := fx.acquire(c, "k", client.WithLease(time.Second), client.WithoutRenewal())
			time.Sleep(time.Until(lock.Deadline()))
			if lock.Err() == nil {
				held++
			}
			_ = lock.Release(t.Context())
		}
		checkEqual(t, "locks still held at their deadline", held, 0)
	})
}

func TestReleaseOfLostLockReportsLoss(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(time.Second), client.WithoutRenewal())
		<-lock.Done()
		other := fx.acquire(c, "k")
		err := lock.Release(t.Context())
		if !errors.Is(err, client.ErrLost) && !errors.Is(err, client.ErrNotHeld) {
			t.Errorf("got %v, want ErrLost or ErrNotHeld", err)
		}
		if other.Err() != nil {
			t.Errorf("the next holder lost its lock: %v", other.Err())
		}
		fx.release(other)
	})
}
