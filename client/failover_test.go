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

func TestOnlyActiveNodeGetsRequests(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.activateSilently(nodeB)
		c := fx.client([]string{nodeA, nodeB, nodeC})
		for range 10 {
			fx.release(fx.acquire(c, "k"))
		}
		if used := countByNode(fx.requests(0)); used[nodeB] != 20 || len(used) != 1 {
			t.Errorf("requests by node: got %v, want all at the active", used)
		}
	})
}

func TestRedirectToUnlistedAddressIsFollowed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.activateSilently(nodeB)
		start := time.Now()
		c := fx.client([]string{nodeA})
		for range 10 {
			fx.release(fx.acquire(c, "k"))
		}
		if used := countByNode(fx.requests(0)); used[nodeB] != 20 || time.Since(start) > time.Second {
			t.Errorf("requests by node: got %v after %s, want 20 at node B within 1s", used, time.Since(start))
		}
	})
}

func TestNoticeOfUnlistedAddressIsFollowed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "mine")
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k")
		fx.activate(nodeB)
		synctest.Wait()
		fx.stop(nodeA)
		time.Sleep(3 * time.Second)
		checkPending(t, got)
		fx.free("k")
		fx.release(fx.awaitGrant(got))
		time.Sleep(time.Minute)
		if lock.Err() != nil {
			t.Errorf("the lock ended in the failover: %v", lock.Err())
		}
		fx.release(lock)
	})
}

// One client is backing off after trying every node, and the other has only just connected.
func TestNewActiveNodeIsUsedAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		nodes := []string{nodeA, nodeB}
		old := fx.client(nodes)
		for i := range 4 {
			fx.locked(func() { fx.active = "" })
			retrying := fx.acquireAsync(t.Context(), old, "asked")
			time.Sleep(time.Second)
			dialled := fx.acquireAsync(t.Context(), fx.client(nodes), "dialled")
			checkPending(t, retrying)
			checkPending(t, dialled)
			fx.activate(nodes[i%2])
			start := time.Now()
			fx.release(fx.awaitGrant(retrying))
			fx.release(fx.awaitGrant(dialled))
			if took := time.Since(start); took != 0 {
				t.Errorf("failover %d: got the grants after %s, want 0s", i, took)
			}
		}
	})
}

func TestWaitersKeepOrderAcrossHandoffs(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		one, two := fx.client([]string{nodeA, nodeB}), fx.client([]string{nodeB, nodeA})
		fx.hold("k", time.Hour)
		first := fx.acquireAsync(t.Context(), one, "k", client.WithWait(time.Minute))
		second := fx.acquireAsync(t.Context(), two, "k")
		for i := range 10 {
			time.Sleep(time.Second)
			fx.activate([]string{nodeB, nodeA}[i%2])
			time.Sleep(time.Second)
			if _, waiters := fx.holder("k"); waiters != 2 {
				t.Fatalf("got %d waiters after handoff %d, want 2", waiters, i)
			}
		}
		checkPending(t, first)
		fx.free("k")
		lock := fx.awaitGrant(first)
		checkPending(t, second)
		fx.release(lock)
		fx.release(fx.awaitGrant(second))
	})
}

func TestRedirectLoopEndsInErrUnavailable(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		for addr, other := range map[string]string{nodeA: nodeB, nodeB: nodeA} {
			fx.intercept(addr, func(_ *session, r *wire.Request) action {
				if len(r.Key) == 0 || r.Op == wire.OpCancel {
					return action{}
				}
				return action{reply: fmt.Sprintf("M#%d %s %c %s", r.Tag, other, r.Op, r.Key)}
			})
		}
		c, start := fx.client([]string{nodeA, nodeB}), time.Now()
		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		if took := time.Since(start); took > 7*time.Second {
			t.Errorf("took %s, want at most 7s", took)
		}
		if n := len(fx.requests(wire.OpAcquire)); n < 2 || n > 60 {
			t.Errorf("got %d acquires, want 2 to 60", n)
		}
		fx.intercept("", nil)
		fx.release(fx.acquire(c, "k"))
	})
}

func TestHandoffUnderLoadFailsNoCall(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		done := make(chan int)
		for i := range 20 {
			go func() { done <- lockRepeatedly(ctx, t, c, fmt.Sprint(i%5)) }()
		}
		for i := range scaled(40, 3) {
			time.Sleep(time.Second)
			fx.activate([]string{nodeA, nodeB, nodeC}[i%3])
		}
		cancel()
		for range 20 {
			if n := <-done; n < 10 {
				t.Errorf("a worker got the lock %d times, want at least 10", n)
			}
		}
		synctest.Wait()
	})
}

// lockRepeatedly acquires and releases key until ctx ends, and returns the number of grants.
func lockRepeatedly(ctx context.Context, t *testing.T, c *client.Client, key string) (n int) {
	for ctx.Err() == nil {
		lock, err := c.Acquire(ctx, key)
		if err != nil {
			if ctx.Err() == nil {
				t.Errorf("acquire: %v", err)
			}
			continue
		}
		time.Sleep(40 * time.Millisecond)
		if err := lock.Release(t.Context()); err != nil {
			t.Errorf("release: %v", err)
		}
		n++
	}
	return n
}
