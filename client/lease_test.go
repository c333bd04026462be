package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The lock ends exactly one lease after the last answered renewal.
// Guards against the bug in https://github.com/hashicorp/consul/issues/9788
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
				<-lock.Context().Done()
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

func TestEveryKindOfHandleEndsWithTheServersLeaseAfterASlowReply(t *testing.T) {
	t.Parallel()
	for name, obtain := range map[string]func(*fixture, *client.Client) (*client.Lock, error){
		"acquired": func(fx *fixture, c *client.Client) (*client.Lock, error) { return c.Acquire(fx.t.Context(), "k") },
		"tried":    func(fx *fixture, c *client.Client) (*client.Lock, error) { return c.TryAcquire(fx.t.Context(), "k") },
		"renewed": func(fx *fixture, c *client.Client) (*client.Lock, error) {
			lock := fx.acquire(c, "k")
			return lock, lock.Renew(fx.t.Context(), time.Minute)
		},
		"borrowed": func(fx *fixture, c *client.Client) (*client.Lock, error) {
			step, err := client.Borrow(c, fx.t.Context(), "k", fx.hold("k", 10*time.Second))
			if err != nil {
				return nil, err
			}
			return step.Locks()[0], nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				fx.intercept("", func(_ *session, r *wire.Request) action {
					return action{delay: 900 * time.Millisecond}
				})
				lock, err := obtain(fx, c)
				if err != nil {
					t.Fatal(err)
				}

				fx.blackhole(nodeA)
				var end time.Time
				fx.locked(func() { end = fx.table.locks["k"].end })
				checkEqual(t, "time from the server's expiry to the handle's end", awaitEnd(t, lock).Sub(end), 0)
			})
		})
	}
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

// A process that was paused while it waited would otherwise work alongside the next holder.
func TestExpiredGrantIsNotReturned(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k", client.WithLease(time.Second))
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(3 * time.Second)
		}
		fx.free("k")
		synctest.Wait()
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(0)
		}
		time.Sleep(2 * time.Second)
		next := fx.hold("k", 10*time.Second)
		time.Sleep(5 * time.Second)
		checkPending(t, got)
		lock := fx.awaitGrant(got)
		if token, _ := fx.holder("k"); lock.Token() <= next || token != lock.Token() {
			t.Errorf("got token %d, want the server's %d, greater than %d", lock.Token(), token, next)
		}
		fx.release(lock)
	})
}

func TestCancelDuringConfirmationReleasesGrant(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", 3*time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k", client.WithLease(5*time.Second))
		fx.intercept("", once(wire.OpKeep, action{delay: 500 * time.Millisecond}))
		time.Sleep(3100 * time.Millisecond)
		checkPending(t, got)
		cancel()
		checkIs(t, await(t, got).err, context.Canceled)
		if token, _ := fx.holder("k"); token != 0 {
			t.Errorf("got holder %d, want none", token)
		}
	})
}

// A try never queues, so the client must count its lease from the request.
func TestLateReplyToTryDoesNotExtendLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(2 * time.Second)
		}
		lock, err := c.TryAcquire(t.Context(), "k", client.WithLease(1500*time.Millisecond))
		if err != nil {
			t.Fatalf("acquire: %v", err)
		}
		if token, _ := fx.holder("k"); token == 0 && lock.Err() == nil {
			t.Errorf("the lock has %s left, but has expired at the server", time.Until(lock.Deadline()))
		}
		_ = lock.Release(t.Context())
	})
}

func TestAcquireContinuesAfterExpiredGrant(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		time.Sleep(time.Second)
		fx.hold("k", 3*time.Second)
		fx.intercept("", sequence(wire.OpKeep, refusing(wire.CodeNotHeld), served))
		fx.acquire(c, "k", client.WithLease(2*time.Second), client.WithWait(10*time.Second))
		checkEqual(t, "second wait", fx.requests(wire.OpAcquire)[1].Wait, 7*time.Second)
	})
}

// The lease began between the last answered request and the grant.
func TestGrantAfterSilenceIsRenewedOrConfirmed(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, test := range []struct {
		held, returns time.Duration
		keeps         int
	}{
		{400 * ms, 400 * ms, 0},
		{401 * ms, 401 * ms, 1},
		{2000 * ms, 2000 * ms, 1},
		{2001 * ms, 2101 * ms, 1},
		{4300 * ms, 4300 * ms, 0}, // after the first ping
		{9300 * ms, 9300 * ms, 0}, // after the second
	} {
		t.Run(test.held.String(), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				time.Sleep(time.Second)
				start := time.Now()
				fx.hold("k", test.held)
				fx.intercept("", sequence(wire.OpKeep, withAction(action{delay: 100 * ms})))
				fx.acquire(c, "k", client.WithLease(4*time.Second), client.WithoutRenewal())
				checkEqual(t, "duration of the acquire", time.Since(start), test.returns)
				time.Sleep(time.Second)
				checkEqual(t, "renewals", len(fx.requests(wire.OpKeep)), test.keeps)
			})
		})
	}
}

func TestLateGrantIsNotReturnedWithoutConfirmation(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithUnavailableAfter(0))
		late, renewals := once(wire.OpAcquire, action{delay: 3 * time.Second}), sequence(wire.OpKeep, notReady)
		fx.intercept("", func(s *session, r *wire.Request) action { return cmp.Or(late(s, r), renewals(s, r)) })
		time.AfterFunc(2500*time.Millisecond, func() { fx.hold("k", time.Minute) })
		_, err := c.Acquire(t.Context(), "k", client.WithLease(2*time.Second), client.WithWait(4*time.Second))
		checkIs(t, err, client.ErrTimeout)
		fx.free("k")
	})
}

func TestAcquireFailsIfItsLeaseDoesNotCoverTwoRoundTrips(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		lease, margin, heldFor time.Duration
		fails                  bool
	}{
		"below one":             {lease: 200 * ms, fails: true},
		"below two":             {lease: 590 * ms, fails: true},
		"above two":             {lease: 610 * ms},
		"below two by a margin": {lease: 700 * ms, margin: 110 * ms, fails: true},
		"above two by a margin": {lease: 700 * ms, margin: 90 * ms},
		"after a wait":          {lease: 200 * ms, heldFor: 3 * time.Second, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				for _, l := range fx.openLinks(nodeA) {
					l.down.setDelay(300 * ms)
				}
				if test.heldFor > 0 {
					fx.hold("k", test.heldFor)
				}
				err := c.Do(fx.timeout(time.Minute), "k", client.Check, client.WithLease(test.lease), client.WithMargin(test.margin))
				fx.checkIdle("after the call")
				if !test.fails {
					checkEqual(t, "error", err, nil)
					return
				}
				checkIs(t, err, client.ErrLeaseTooShort)
				checkSays(t, err, "the lease of "+test.lease.String())
				checkSays(t, err, "a round trip of up to 300ms")
				// Callers would conclude that the work has run, that they may work without a server, or that no retry helps.
				for _, other := range []error{client.ErrLost, client.ErrUnavailable, client.ErrRefused} {
					checkEqual(t, "matches "+other.Error(), errors.Is(err, other), false)
				}
			})
		})
	}
}

func TestAcquireStartsOverAfterFourLateGrantsButNotAfterFive(t *testing.T) {
	t.Parallel()
	for lateGrants, want := range map[int64]error{1: nil, 4: nil, 5: client.ErrLeaseTooShort} {
		t.Run(fmt.Sprint(lateGrants), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA}, client.WithPing(time.Minute, time.Minute))
				var grants atomic.Int64
				fx.intercept("", func(_ *session, r *wire.Request) action {
					if r.Op == wire.OpAcquire && grants.Add(1) <= lateGrants {
						return action{delay: 1100 * time.Millisecond}
					}
					return action{dropReply: r.Op == wire.OpKeep} // It extends the lease, so only a release frees the key.
				})

				checkIs(t, c.Do(t.Context(), "k", client.Check, client.WithLease(2*time.Second)), want)
				checkEqual(t, "grants", grants.Load(), min(lateGrants+1, 5))
				fx.checkIdle("after the call")
			})
		})
	}
}

// Each renewal is due before the last one is answered.
func TestLeaseThatCoversTwoRoundTripsIsKept(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for lease, margin := range map[time.Duration]time.Duration{610 * ms: 0, 800 * ms: 0, 1000 * ms: 250 * ms, 1200 * ms: 300 * ms} {
		t.Run(lease.String(), func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				for _, l := range fx.openLinks(nodeA) {
					l.down.setDelay(300 * ms)
				}
				err := c.Do(t.Context(), "k", func(ctx context.Context) error {
					time.Sleep(20 * time.Second)
					return client.Check(ctx)
				}, client.WithLease(lease), client.WithMargin(margin))
				checkEqual(t, "error", err, nil)
				checkEqual(t, "failed renewals", c.Stats().RenewalFailures, 0)
			})
		})
	}
}

// The rival is always in the queue, so each grant needs a confirmation.
func TestWaiterWhoseLeaseCoversTwoRoundTripsGetsABusyKey(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(300 * time.Millisecond)
		}
		rival, stopped := fx.client([]string{nodeA}), make(chan struct{})
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			defer close(stopped)
			for ctx.Err() == nil {
				_ = rival.Do(ctx, "k", func(context.Context) error { time.Sleep(2 * time.Second); return nil })
			}
		}()
		synctest.Wait()

		err := c.Do(fx.timeout(time.Minute), "k", client.Check, client.WithLease(time.Second), client.WithMargin(250*time.Millisecond))
		checkEqual(t, "error", err, nil)
		stop()
		<-stopped
	})
}

func TestErrorOfAShortLeaseNamesItsMargin(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(200 * time.Millisecond)
		}
		_, err := c.Acquire(t.Context(), "k", client.WithLease(500*time.Millisecond), client.WithMargin(125*time.Millisecond))
		checkSays(t, err, "a margin of 125ms")
	})
}
