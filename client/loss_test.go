package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The lock ends exactly one lease after the last answered renewal.
func TestIsolatedHolderLosesLockByOwnClock(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{0, 5 * time.Second, 10 * time.Second, 25 * time.Second} {
		t.Run(after.String(), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c, start := fx.client([]string{nodeA}), time.Now()
				lock := fx.acquire(c, "k")
				time.Sleep(after + time.Millisecond)
				fx.blackhole(nodeA)
				deadline := lock.Deadline()
				<-lock.Done()
				renewed := after / (10 * time.Second) * (10 * time.Second)
				if want := start.Add(renewed + 30*time.Second); !time.Now().Equal(want) || !deadline.Equal(want) {
					t.Errorf("got a loss after %s and a deadline after %s, want %s for both",
						time.Since(start), deadline.Sub(start), want.Sub(start))
				}
				checkIs(t, lock.Err(), client.ErrLost, client.ErrLeaseOver)
				checkIs(t, context.Cause(lock.Context()), client.ErrLost)
				checkIs(t, lock.Context().Err(), context.Canceled)
			})
		})
	}
}

// The server starts the lease at an unknown time between the request and the reply.
func TestDeadlineCountsFromRequest(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.intercept("", func(_ *session, r *wire.Request) action {
			if r.Op == wire.OpKeep || r.Op == wire.OpAcquire {
				return action{delay: 900 * time.Millisecond}
			}
			return action{}
		})
		c, start := fx.client([]string{nodeA}), time.Now()
		lock := fx.acquire(c, "k", client.WithLease(12*time.Second))
		if got := lock.Deadline().Sub(start); got > 12*time.Second {
			t.Errorf("got a deadline %s after the request, want at most 12s", got)
		}
		for range 20 {
			time.Sleep(777 * time.Millisecond)
			fx.locked(func() {
				if end := fx.table.locks["k"].end; lock.Deadline().After(end) {
					t.Errorf("the client's deadline is %s later than the server's", lock.Deadline().Sub(end))
				}
			})
		}
		fx.release(lock)
	})
}

// The acquire waited, so only the server knows when the lease began.
func TestLateGrantDoesNotOutliveItsLease(t *testing.T) {
	t.Parallel()
	for _, renewal := range [][]client.LockOption{nil, {client.WithoutRenewal()}} {
		t.Run(fmt.Sprint(len(renewal)), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.hold("k", time.Hour)
				got := fx.acquireAsync(t.Context(), c, "k", renewal...)
				time.Sleep(11 * time.Second)
				for _, l := range fx.openLinks(nodeA) {
					l.down.setDelay(4 * time.Second)
				}
				fx.free("k")
				time.AfterFunc(5*time.Second, func() { fx.blackhole(nodeA) })
				lock := fx.awaitGrant(got)
				time.Sleep(20 * time.Second)
				var end time.Time
				fx.locked(func() { end = fx.table.locks["k"].end })
				<-lock.Done()
				if time.Now().After(end) {
					t.Errorf("the client holds the lock %s longer than the server", time.Since(end))
				}
			})
		})
	}
}

// All replies arrive within the ping timeout.
func TestSlowServerDoesNotLoseLock(t *testing.T) {
	t.Parallel()
	for _, late := range []time.Duration{900 * time.Millisecond, 1500 * time.Millisecond, 4 * time.Second} {
		t.Run(late.String(), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.intercept("", func(_ *session, r *wire.Request) action {
					return action{delay: late}
				})
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k")
				time.Sleep(5 * time.Minute)
				if lock.Err() != nil {
					t.Errorf("the lock ended: %v", lock.Err())
				}
				if _, err := c.Query(t.Context(), "k"); err != nil {
					t.Errorf("query: %v", err)
				}
				fx.release(lock)
			})
		})
	}
}

func TestGrantThatExpiredInTransitIsNotHeld(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.intercept("", once(wire.OpAcquire, action{delay: 2 * time.Second}))
		c := fx.client([]string{nodeA})
		lock, err := c.Acquire(t.Context(), "k", client.WithLease(time.Second), client.WithWait(time.Hour))
		if err == nil {
			synctest.Wait()
			token, _ := fx.holder("k")
			if lock.Err() == nil && token != lock.Token() {
				t.Errorf("the lock has not ended, but the holder at the server is %d", token)
			}
			_ = lock.Release(t.Context())
		}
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
