package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Guards against the bug in https://github.com/matrixorigin/matrixone/issues/25790
func TestCancelledContextSendsNoAcquire(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, acquire := c.Acquire(ctx, "k")
		_, try := c.TryAcquire(ctx, "k")
		do := c.Do(ctx, "k", func(context.Context) error { t.Error("Do ran its function"); return nil })
		for _, err := range []error{acquire, try, do} {
			checkIs(t, err, context.Canceled)
		}
		checkEqual(t, "acquires", len(fx.requests(wire.OpAcquire)), 0)
	})
}

func TestCancelledContextRemovesWaiter(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k")
		cancel()
		r := await(t, got)
		_, waiters := fx.holder("k")
		checkIs(t, r.err, context.Canceled)
		if waiters != 0 || errors.Is(r.err, client.ErrUnavailable) {
			t.Errorf("got %d waiters and error %v, want 0 and no ErrUnavailable", waiters, r.err)
		}
		sent, cancelled := fx.requests(wire.OpAcquire), fx.requests(wire.OpCancel)
		if len(cancelled) != 1 || cancelled[0].Target != sent[0].Tag {
			t.Errorf("got %d cancels, want one of tag %d", len(cancelled), sent[0].Tag)
		}
		fx.free("k")
	})
}

func TestDeadlineRemovesWaiter(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c, start := fx.client([]string{nodeA}), time.Now()
		fx.hold("k", time.Hour)
		ctx := fx.timeout(3 * time.Second)
		_, err := c.Acquire(ctx, "k")
		checkIs(t, err, context.DeadlineExceeded)
		checkReturnedNear(t, start, 3*time.Second)
		fx.checkWaiters("k", 0)
		fx.free("k")
	})
}

// checkReturnedNear checks that the present time is at most 100 ms before the deadline, and not
// after it.
func checkReturnedNear(t *testing.T, start time.Time, deadline time.Duration) {
	t.Helper()
	if took := time.Since(start); took > deadline || took < deadline-100*time.Millisecond {
		t.Errorf("returned after %s, want just before %s", took, deadline)
	}
}

func TestGrantRacingCancelIsHeldOrReleased(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for round := range 200 {
			fx.hold("k", time.Hour)
			ctx, cancel := context.WithCancel(t.Context())
			got := fx.acquireAsync(ctx, c, "k")
			steps := []func(){func() { fx.free("k") }, cancel}
			go steps[round%2]()
			go steps[1-round%2]()
			r := await(t, got)
			if r.err != nil {
				checkIs(t, r.err, context.Canceled)
				synctest.Wait()
				fx.checkIdle("after the cancelled acquire")
				continue
			}
			if token, _ := fx.holder("k"); token != r.lock.Token() {
				t.Errorf("got token %d, want the server's %d", r.lock.Token(), token)
			}
			fx.release(r.lock)
		}
	})
}

func TestGrantAfterDeadlineIsReleased(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]action{
		"late": {delay: 4 * time.Second}, "lost": {dropReply: true}, "never executed": {ignore: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c, start := fx.client([]string{nodeA}), time.Now()
				fx.intercept("", sequence(wire.OpAcquire, withAction(act)))
				ctx := fx.timeout(time.Second)
				_, err := c.Acquire(ctx, "k")
				checkIs(t, err, context.DeadlineExceeded)
				checkReturnedNear(t, start, time.Second)
				fx.checkIdle("after the call")
				time.Sleep(10 * time.Second)
				fx.checkIdle("10 s later")
			})
		})
	}
}

// Every node is a black hole.
func TestEveryCallReturnsByItsDeadline(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(ctx context.Context, c *client.Client, lock *client.Lock) error{
		"acquire": func(ctx context.Context, c *client.Client, _ *client.Lock) error {
			_, err := c.Acquire(ctx, "k")
			return err
		},
		"try": func(ctx context.Context, c *client.Client, _ *client.Lock) error {
			_, err := c.TryAcquire(ctx, "k")
			return err
		},
		"query": func(ctx context.Context, c *client.Client, _ *client.Lock) error {
			_, err := c.Query(ctx, "k")
			return err
		},
		"keep": func(ctx context.Context, _ *client.Client, lock *client.Lock) error {
			return lock.Renew(ctx, time.Minute)
		},
		"keep by token": func(ctx context.Context, c *client.Client, lock *client.Lock) error {
			return c.Renew(ctx, "held", lock.Token(), time.Minute)
		},
		"release": func(ctx context.Context, _ *client.Client, lock *client.Lock) error {
			return lock.Release(ctx)
		},
		"release by token": func(ctx context.Context, c *client.Client, lock *client.Lock) error {
			return c.Release(ctx, "held", lock.Token())
		},
		"do": func(ctx context.Context, c *client.Client, _ *client.Lock) error {
			return c.Do(ctx, "k", func(context.Context) error { return nil })
		},
		"close": func(ctx context.Context, c *client.Client, _ *client.Lock) error {
			return c.Close(ctx)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) { checkDeadlineInBlackhole(t, fx, call) })
		})
	}
}

func checkDeadlineInBlackhole(t *testing.T, fx *fixture, call func(context.Context, *client.Client, *client.Lock) error) {
	fx.allowLeftovers = true
	c := fx.client([]string{nodeA, nodeB})
	lock := fx.acquire(c, "held")
	fx.blackhole(nodeA)
	fx.blackhole(nodeB)
	start := time.Now()
	ctx := fx.timeout(2 * time.Second)
	err := call(ctx, c, lock)
	if waited := time.Since(start); err == nil || waited > 2*time.Second {
		t.Errorf("got %v after %s, want an error within 2s", err, waited)
	}
	checkIs(t, err, context.DeadlineExceeded)
}

func TestCancelReturnsSoonWithoutReachableNode(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.hold("k", 40*time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k")
		fx.blackhole(nodeA)
		fx.blackhole(nodeB)
		start := time.Now()
		cancel()
		r := await(t, got)
		checkIs(t, r.err, context.Canceled)
		if waited := r.at.Sub(start); waited > 5*time.Second {
			t.Errorf("took %s, want at most 5s", waited)
		}
		time.Sleep(time.Minute)
	})
}

func TestCancelDuringOutageRemovesWaiter(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", 30*time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k")
		fx.stop(nodeA)
		cancel()
		fx.start(nodeA)
		checkIs(t, await(t, got).err, context.Canceled)
		time.Sleep(6 * time.Second)
		fx.checkWaiters("k", 0)
		time.Sleep(30 * time.Second)
		fx.checkIdle("after the holder's lease")
	})
}

// The server has granted the key, and Acquire returns long before the server is reachable again.
// Guards against the bug in https://github.com/apache/curator/issues/600
func TestCancelOfLostGrantContinuesInBackground(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.intercept("", once(wire.OpAcquire, action{dropReply: true}))
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k")
		fx.stop(nodeA)
		cancel()
		checkIs(t, await(t, got).err, context.Canceled)
		time.Sleep(5 * time.Second)
		if token, _ := fx.holder("k"); token == 0 {
			t.Fatal("the key was not granted")
		}
		fx.start(nodeA)
		time.Sleep(5 * time.Second)
		fx.checkIdle("after the server came back")
	})
}

// Guards against the bug in https://github.com/redis/redis-py/issues/2624
func TestLateReplyDoesNotReachRecycledCall(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.intercept("", once(wire.OpAcquire, action{delay: 4 * time.Second}))
		ctx, cancel := context.WithCancel(t.Context())
		cancelled := fx.acquireAsync(ctx, c, "k")
		cancel()
		checkIs(t, await(t, cancelled).err, context.Canceled)

		fx.hold("k", time.Hour)
		next := make([]<-chan result, 10)
		for i := range next {
			next[i] = fx.acquireAsync(t.Context(), c, "k")
		}
		time.Sleep(10 * time.Second)
		for _, got := range next {
			if len(got) > 0 {
				t.Fatal("an acquire returned while another client holds the key")
			}
		}
		fx.free("k")
		for _, got := range next {
			fx.release(fx.awaitGrant(got))
		}
	})
}

func TestCallsReturnByDeadlineWhenBuffersAreFull(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		stuck := make(chan struct{})
		c := fx.client([]string{nodeA})
		fx.intercept("", func(*session, *wire.Request) action {
			<-stuck
			return action{}
		})
		start := time.Now()
		ctx := fx.timeout(4 * time.Second)
		const callers = 3000
		done := make(chan error, callers)
		key := strings.Repeat("k", wire.MaxKey)
		for range callers {
			go func() {
				_, err := c.Query(ctx, key)
				done <- err
			}()
		}
		for range callers {
			if err := <-done; err == nil {
				t.Error("a query succeeded, want an error")
			}
		}
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("took %s, want at most 5s", took)
		}
		close(stuck)
		fx.intercept("", nil)
		time.Sleep(time.Minute)
		fx.release(fx.acquire(c, "k"))
	})
}
