package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestLockIsRenewedAfterThirdOfLease(t *testing.T) {
	t.Parallel()
	for _, lease := range []time.Duration{30 * time.Second, 300 * time.Millisecond, 3 * time.Millisecond} {
		t.Run(lease.String(), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c, start := fx.client([]string{nodeA}), time.Now()
				lock := fx.acquire(c, "k", client.WithLease(lease))
				time.Sleep(10 * lease)
				kept := fx.requests(wire.OpKeep)
				if lock.Err() != nil || len(kept) < 28 || len(kept) > 31 {
					t.Errorf("got %d renewals in 10 leases and error %v, want 28 to 31 and nil", len(kept), lock.Err())
				}
				if first := kept[0].at.Sub(start); first != lease/3 || kept[0].Lease != lease {
					t.Errorf("got the first renewal %q after %s, want the same lease after %s", kept[0].line, first, lease/3)
				}
				if end := lock.Deadline(); end.Before(time.Now().Add(lease*3/5)) || end.After(time.Now().Add(lease)) {
					t.Errorf("got a remaining lease of %s, want 3/5 to all of the lease", time.Until(end))
				}
				fx.release(lock)
			})
		})
	}
}

// Guards against the bug in https://github.com/hashicorp/consul/issues/2371
func TestRenewalEndsWithTheLock(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(fx *fixture, lock *client.Lock){
		"release": func(fx *fixture, lock *client.Lock) { fx.release(lock) },
		"detach":  func(_ *fixture, lock *client.Lock) { lock.Detach() },
		"loss": func(fx *fixture, lock *client.Lock) {
			fx.free("k")
			<-lock.Done()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k", client.WithLease(3*time.Second))
				time.Sleep(1500 * time.Millisecond)
				end(fx, lock)
				before := len(fx.requests(wire.OpKeep))
				time.Sleep(time.Minute)
				checkEqual(t, "renewals after the end", len(fx.requests(wire.OpKeep))-before, 0)
				fx.checkIdle("after a minute")
			})
		})
	}
}

// Guards against the bug in https://github.com/redisson/redisson/issues/7272
func TestRenewalInFlightDoesNotOutliveRelease(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, time.Millisecond, 400 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.onConnect(func(l *fakeLink) { l.up.faults.delay, l.down.faults.delay = delay, delay })
				c := fx.client([]string{nodeA})
				for range 20 {
					lock := fx.acquire(c, "k", client.WithLease(9*time.Second))
					time.Sleep(time.Until(lock.Deadline().Add(-6 * time.Second)))
					fx.release(lock)
				}
				time.Sleep(time.Second)
				before := len(fx.requests(wire.OpKeep))
				time.Sleep(time.Minute)
				checkEqual(t, "renewals after the release", len(fx.requests(wire.OpKeep))-before, 0)
			})
		})
	}
}

func TestWithoutRenewalOnlyKeepExtendsLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c, start := fx.client([]string{nodeA}), time.Now()
		lock := fx.acquire(c, "k", client.WithLease(6*time.Second), client.WithoutRenewal())
		time.Sleep(5 * time.Second)
		if err := lock.Renew(t.Context(), 10*time.Second); err != nil {
			t.Fatalf("keep: %v", err)
		}
		if want := start.Add(15 * time.Second); !lock.Deadline().Equal(want) {
			t.Errorf("the deadline is %s after the acquire, want 15 s", lock.Deadline().Sub(start))
		}
		<-lock.Done()
		checkEqual(t, "end of the lock", time.Since(start), 15*time.Second)
		checkIs(t, lock.Err(), client.ErrLost, client.ErrLeaseOver)
		if n := len(fx.requests(wire.OpKeep)); n != 1 {
			t.Errorf("got %d renewals, want the one asked for", n)
		}
	})
}

// Guards against the bug in https://github.com/redisson/redisson/issues/3194
func TestFailedRenewalIsRetried(t *testing.T) {
	t.Parallel()
	for name, fails := range map[string]response{
		"not ready":    notReady,
		"denied":       denied,
		"bad lease":    refusing(wire.CodeBadLease),
		"ignored":      ignored,
		"reset before": withAction(action{resetBefore: true}),
		"reset after":  resetAfter,
		"lost reply":   replyLost,
		"late reply":   withAction(action{delay: 8 * time.Second}),
		"bad redirect": redirecting("x.test:1"),
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k")
				fx.intercept("", sequence(wire.OpKeep, fails, fails, served))
				time.Sleep(5 * time.Minute)
				if lock.Err() != nil {
					t.Errorf("the lock ended: %v", lock.Err())
				}
				fx.release(lock)
			})
		})
	}
}

func TestNextLockOfKeyIsRenewedAfterLoss(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lost := fx.acquire(c, "k")
		fx.stop(nodeA)
		<-lost.Done()
		fx.start(nodeA)
		next := fx.acquire(c, "k")
		time.Sleep(5 * time.Minute)
		if next.Err() != nil {
			t.Errorf("the next lock ended: %v", next.Err())
		}
		fx.release(next)
	})
}

func TestNotHeldOnRenewalLosesLock(t *testing.T) {
	t.Parallel()
	for _, taken := range []bool{false, true} {
		t.Run(fmt.Sprint("taken ", taken), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c, start := fx.client([]string{nodeA}), time.Now()
				lock := fx.acquire(c, "k")
				fx.free("k")
				if taken {
					fx.hold("k", time.Hour)
				}
				<-lock.Done()
				<-lock.Context().Done()
				if lasted := time.Since(start); lasted != 10*time.Second {
					t.Errorf("the loss was noticed after %s, want the first renewal", lasted)
				}
				checkIs(t, lock.Err(), client.ErrLost, client.ErrNotHeld)
				checkIs(t, context.Cause(lock.Context()), client.ErrLost)
				if errors.Is(lock.Err(), client.ErrTaken) != taken {
					t.Errorf("want ErrTaken: %t, got %v", taken, lock.Err())
				}
				var lost *client.LostError
				if !errors.As(lock.Err(), &lost) || lost.Key != "k" || lost.Token != lock.Token() {
					t.Errorf("got %#v, want a LostError with the lock's key and token", lock.Err())
				}
				if taken {
					fx.free("k")
				}
			})
		})
	}
}

// Guards against the bug in https://github.com/hashicorp/consul/issues/1162
func TestHoldersSurviveRestart(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		var locks []*client.Lock
		for i := range 20 {
			locks = append(locks, fx.acquire(c, fmt.Sprint(i)))
			time.Sleep(time.Second)
		}
		fx.stop(nodeA)
		time.Sleep(12 * time.Second)
		fx.start(nodeA)
		time.Sleep(time.Minute)
		for _, lock := range locks {
			if lock.Err() != nil {
				t.Errorf("the lock ended: %v", lock.Err())
			}
			fx.release(lock)
		}
	})
}

// The server's max_lease may have been lowered, and frequent retries would not change that.
// Guards against the bug in https://github.com/xtreemfs/xtreemfs/issues/321
func TestRefusedRenewalBacksOff(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(time.Hour))
		fx.intercept("", sequence(wire.OpKeep, refusing(wire.CodeBadLease)))
		time.Sleep(50 * time.Minute)
		if n := len(fx.requests(wire.OpKeep)); n > 1000 {
			t.Errorf("got %d renewals in 50 minutes, want at most 1000", n)
		}
		fx.release(lock)
	})
}

func TestRunRetriesARefusedRenewalWithinItsUsualInterval(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.intercept("", sequence(wire.OpKeep, denied, served))
		fx.acquire(fx.client([]string{nodeA}, client.Supervising), "k", client.WithLease(time.Hour))
		time.Sleep(15 * time.Minute)
		keeps := fx.requests(wire.OpKeep)
		checkEqual(t, "pause", keeps[1].at.Sub(keeps[0].at), keeps[2].at.Sub(keeps[1].at))
	})
}
