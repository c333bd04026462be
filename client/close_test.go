package client_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestCloseReleasesLocksAndCancelsWaiters(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		var locks []*client.Lock
		for i := range 50 {
			locks = append(locks, fx.acquire(c, fmt.Sprint(i)))
		}
		fx.hold("k", time.Hour)
		var waiting []<-chan result
		for range 50 {
			waiting = append(waiting, fx.acquireAsync(t.Context(), c, "k"))
		}
		start := time.Now()
		if err := c.Close(t.Context()); err != nil || time.Since(start) > time.Second {
			t.Errorf("Close: got %v after %s, want nil within 1s", err, time.Since(start))
		}
		for _, got := range waiting {
			checkIs(t, await(t, got).err, client.ErrClosed)
		}
		for _, lock := range locks {
			<-lock.Done()
			checkIs(t, lock.Err(), client.ErrReleased)
		}
		fx.free("k")
		fx.checkIdle("after Close")
		fx.checkClosed(t)
	})
}

func TestCallsAfterCloseReturnErrClosed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "held")
		if err := c.Close(t.Context()); err != nil {
			t.Errorf("closing: %v", err)
		}
		before := len(fx.requests(0))
		for name, call := range operations() {
			if err := call(t.Context(), c); err == nil {
				t.Errorf("%s: got nil, want an error", name)
			} else {
				checkIs(t, err, client.ErrClosed)
			}
		}
		checkIs(t, c.Release(t.Context(), "k", 5), client.ErrClosed)
		if err := lock.Renew(t.Context(), time.Hour); err == nil {
			t.Error("keep after Close: got nil, want an error")
		}
		_ = lock.Release(t.Context())
		_ = c.Stats()
		checkEqual(t, "requests after Close", len(fx.requests(0))-before, 0)
		time.Sleep(time.Minute)
		checkEqual(t, "dials", len(fx.allDials()), 2)
	})
}

func TestCloseIsSafeConcurrentlyAndRepeatedly(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.acquire(c, "k")
		done := make(chan error)
		for range 10 {
			go func() { done <- c.Close(t.Context()) }()
		}
		for range 10 {
			<-done
		}
		fx.checkIdle("after Close")
		_ = c.Close(t.Context())
	})
}

func TestCloseReturnsByItsDeadline(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(fx *fixture){
		"vanished":  func(fx *fixture) { fx.blackhole(nodeA) },
		"stopped":   func(fx *fixture) { fx.stop(nodeA) },
		"hangs":     func(fx *fixture) { fx.setDialMode(nodeA, dialHangs); fx.reset(nodeA) },
		"not ready": func(fx *fixture) { fx.activateSilently("") },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.allowLeftovers = true
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k")
				fx.hold("other", time.Hour)
				waiting := fx.acquireAsync(t.Context(), c, "other")
				lose(fx)
				start := time.Now()
				ctx := fx.timeout(2 * time.Second)
				err := c.Close(ctx)
				if waited := time.Since(start); err == nil || waited > 2*time.Second {
					t.Errorf("got %v after %s, want an error within 2s", err, waited)
				}
				checkIs(t, await(t, waiting).err, client.ErrClosed)
				<-lock.Done()
				fx.checkClosed(t)
			})
		})
	}
}

func TestCloseWithCancelledContextClosesConnections(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.allowLeftovers = true
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_ = c.Close(ctx)
		<-lock.Done()
		fx.checkClosed(t)
	})
}

func TestCloseWithoutConnectionReturnsAtOnce(t *testing.T) {
	t.Parallel()
	for _, mode := range []dialMode{dialRefused, dialHangs, dialBlackholed} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.setDialMode(nodeA, mode)
				c := fx.client([]string{nodeA})
				start := time.Now()
				if err := c.Close(t.Context()); err != nil || time.Since(start) > time.Second {
					t.Errorf("Close: got %v after %s, want nil within 1s", err, time.Since(start))
				}
			})
		})
	}
}

func TestCloseDuringRestartReleasesLocks(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.acquire(c, "k", client.WithLease(time.Hour))
		fx.stop(nodeA)
		time.AfterFunc(2*time.Second, func() { fx.start(nodeA) })
		ctx := fx.timeout(10 * time.Second)
		if err := c.Close(ctx); err != nil {
			t.Errorf("closing: %v", err)
		}
		fx.checkIdle("after Close")
	})
}

func TestAcquireRacingCloseHoldsNothing(t *testing.T) {
	t.Parallel()
	for range 50 {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			c := fx.client([]string{nodeA})
			got := make(chan result, 20)
			for i := range cap(got) {
				go func() {
					lock, err := c.Acquire(t.Context(), fmt.Sprint(i%3))
					got <- result{lock: lock, err: err}
				}()
			}
			go func() { _ = c.Close(t.Context()) }()
			for range cap(got) {
				if r := <-got; r.err != nil {
					checkIs(t, r.err, client.ErrClosed)
				} else {
					<-r.lock.Done()
				}
			}
			if n := len(fx.requests(wire.OpAcquire)); n > 20 {
				t.Errorf("got %d acquires, want at most 20", n)
			}
		})
	}
}

func TestCloseCancelsContextOfDo(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		started, ended := make(chan struct{}), make(chan error, 1)
		go func() {
			ended <- c.Do(t.Context(), "k", func(ctx context.Context) error {
				close(started)
				<-ctx.Done()
				checkIs(t, context.Cause(ctx), client.ErrClosed)
				return ctx.Err()
			})
		}()
		<-started
		_ = c.Close(t.Context())
		if err := <-ended; err == nil {
			t.Error("Do returned nil, want an error")
		}
	})
}

// This is how a program exits after a signal.
func TestCloseWithCancelledContextReleasesLocks(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range scaled(50, 5) {
			c := fx.client([]string{nodeA})
			for i := range 20 {
				fx.acquire(c, fmt.Sprint(i), client.WithLease(time.Hour))
			}
			if err := c.Close(ctx); err != nil {
				t.Errorf("closing: %v", err)
			}
			fx.checkIdle("after Close")
		}
		c := fx.client([]string{nodeA})
		fx.acquire(c, "k", client.WithLease(time.Minute))
		fx.blackhole(nodeA)
		start := time.Now()
		checkIs(t, c.Close(ctx), client.ErrUnavailable)
		if waited := time.Since(start); waited > time.Second {
			t.Errorf("took %s, want at most 1s", waited)
		}
		fx.allowLeftovers = true
	})
}

// This test inspects all goroutines, so it must not run in parallel.
func TestNothingRunsAfterCloseTimesOut(t *testing.T) {
	for range scaled(10, 1) {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.allowLeftovers = true
			c := fx.client([]string{nodeA})
			for i := range 300 {
				fx.acquire(c, fmt.Sprint(i))
			}
			fx.blackhole(nodeA)
			ctx := fx.timeout(2 * time.Second)
			_ = c.Close(ctx)
			synctest.Wait() // let exiting goroutines finish
			stacks := make([]byte, 1<<20)
			stacks = stacks[:runtime.Stack(stacks, true)]
			if n := strings.Count(string(stacks), "client.(*Client).background"); n > 0 {
				t.Errorf("got %d stack frames of background tasks after Close, want 0", n)
			}
		})
	}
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

// Either Close or the holder ends each lock, and must then also release it.
func TestReleaseRacingCloseReachesServer(t *testing.T) {
	t.Parallel()
	for range scaled(20, 1) {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			c := fx.client([]string{nodeA})
			var locks []*client.Lock
			for i := range 300 {
				locks = append(locks, fx.acquire(c, fmt.Sprint(i), client.WithLease(time.Hour)))
			}
			fx.stop(nodeA)
			time.AfterFunc(time.Second, func() { fx.start(nodeA) })
			var workers sync.WaitGroup
			for i := range 4 {
				workers.Go(func() {
					_, err := c.Acquire(t.Context(), "one more")
					checkIs(t, err, client.ErrClosed)
					for j := i; j < len(locks); j += 4 {
						_ = locks[j].Release(t.Context())
					}
				})
			}
			synctest.Wait()
			if err := c.Close(t.Context()); err != nil {
				t.Errorf("closing: %v", err)
			}
			workers.Wait()
			fx.checkIdle("after Close")
		})
	}
}

func TestCloseDoesNotWaitForTimedOutRelease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.allowLeftovers = true
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(time.Hour))
		fx.stop(nodeA)
		checkIs(t, lock.Release(t.Context()), client.ErrUnavailable)
		start := time.Now()
		_ = c.Close(t.Context())
		if waited := time.Since(start); waited > time.Second {
			t.Errorf("took %s, want at most 1s", waited)
		}
	})
}

// slowContext delays its callers, as the scheduler may at any point.
type slowContext struct{ context.Context }

func (c slowContext) Deadline() (time.Time, bool) {
	time.Sleep(100 * time.Millisecond)
	return c.Context.Deadline()
}

// A failed confirmation starts a background release, which must not outlive Close.
func TestCloseWaitsForConfirmationOfGrant(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", 3*time.Second)
		got := fx.acquireAsync(slowContext{t.Context()}, c, "k", client.WithLease(5*time.Second))
		time.Sleep(3050 * time.Millisecond)
		checkEqual(t, "locks before the confirmation", c.Stats().Held, 1)
		checkIs(t, c.Close(t.Context()), nil)
		closed := time.Now()
		r := await(t, got)
		checkIs(t, r.err, client.ErrClosed)
		checkEqual(t, "time from the end of Close to the end of the acquire", r.at.Sub(closed), 0)
	})
}
