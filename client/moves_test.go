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

// countByNode counts the requests with a key at each node, except cancels.
func countByNode(requests []request) map[string]int {
	used := make(map[string]int)
	for _, a := range requests {
		if len(a.Key) > 0 && a.Op != wire.OpCancel {
			used[a.session.node.addr]++
		}
	}
	return used
}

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

func TestReplayDoesNotDelayNewRequests(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		const pairs = 1000
		var last uint64
		for range pairs {
			lock := fx.acquire(c, "k")
			last = lock.Token()
			fx.release(lock)
		}
		before := len(fx.requests(0))
		fx.activate(nodeB)
		synctest.Wait()
		fx.release(fx.acquire(c, "k"))
		at := fx.requests(0)[before:]
		if first := at[slices.IndexFunc(at, func(a request) bool { return a.Op == wire.OpRelease })]; first.Token != last {
			t.Errorf("the replay starts with token %d, want the latest, %d", first.Token, last)
		}
		if n := slices.IndexFunc(at, func(a request) bool { return a.Op == wire.OpAcquire }); n > pairs/10 {
			t.Errorf("the next acquire came after %d other requests, want at most %d", n, pairs/10)
		}
		time.Sleep(time.Second)
		if n := len(fx.requests(wire.OpRelease)); n != 2*pairs+1 {
			t.Errorf("got %d releases, want %d", n, 2*pairs+1)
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

func TestUnreachableHintIsDropped(t *testing.T) {
	t.Parallel()
	for name, notice := range map[string]string{"by an answer": "", "by a notice": "M nowhere.test:1 1999999999"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA, nodeB})
				if notice != "" {
					fx.broadcast(nodeA, notice)
					fx.broadcast(nodeB, notice)
				} else {
					fx.intercept(nodeA, times(2, wire.OpAcquire, action{reply: "M#1 nowhere.test:1 A k"}))
				}
				fx.release(fx.acquire(c, "k"))
				time.Sleep(2 * time.Minute)
				if n := len(fx.dialsTo("nowhere.test:1")); n > 40 {
					t.Errorf("got %d dials to the unknown address, want at most 40", n)
				}
			})
		})
	}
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

func TestNoticeOfOwnAddressReplacesConnection(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "mine")
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k")
		var old []*session
		fx.locked(func() {
			for s := range fx.nodes[nodeA].sessions {
				old = append(old, s)
				s.send(fmt.Sprintf("M %s %d", nodeA, fx.generation))
			}
		})
		time.Sleep(time.Second)
		fx.release(fx.acquire(c, "other"))
		requests := fx.requests(wire.OpRelease)
		if s := requests[len(requests)-1].session; s == old[0] || s == old[1] {
			t.Error("the old connection is still used")
		}
		for _, s := range old {
			_ = s.link.server.Close()
		}
		checkPending(t, got)
		fx.free("k")
		fx.release(fx.awaitGrant(got))
		if lock.Err() != nil {
			t.Errorf("the held lock ended: %v", lock.Err())
		}
		fx.release(lock)
		checkEqual(t, "connections", len(fx.openLinks(nodeA)), 2)
	})
}

func TestRepeatedReplacementsAreRateLimited(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.locked(func() {
			n := fx.nodes[nodeA]
			n.onHello = func(_ *session, r *wire.Request) (string, bool) {
				return formatReply(n.helloReply(r)) + fmt.Sprintf("\nM %s %d", nodeA, n.generation()), true
			}
		})
		fx.onConnect(func(l *fakeLink) {
			if l.index > 5000 {
				fx.setDialMode(nodeA, dialHangs)
			}
		})
		c := fx.client([]string{nodeA})
		fx.release(fx.acquire(c, "k"))
		time.Sleep(10 * time.Second)
		if n := len(fx.dialsTo(nodeA)); n > 150 {
			t.Errorf("got %d dials in 10s, want at most 150", n)
		}
		fx.locked(func() { fx.nodes[nodeA].onHello = nil })
	})
}

// Node A is partitioned right after the grant. It becomes active again when the same acquire has
// finished at node B.
func TestUnseenGrantOfPartitionedNodeIsCancelled(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.allowLeftovers = true
		c := fx.client([]string{nodeA, nodeB})
		fx.intercept(nodeA, times(1, wire.OpAcquire, action{resetAfter: true}))
		fx.net.setDialMode(nodeA, dialRefused)
		got := fx.acquireAsync(t.Context(), c, "k")
		generation := fx.generation + 10
		fx.splitOff(nodeB, generation)
		fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeB, generation))
		lock := fx.awaitGrant(got)
		if token, _ := fx.holder("k"); token == 0 || token == lock.Token() {
			t.Fatalf("got token %d at the partitioned node and %d at the client, want two different grants", token, lock.Token())
		}
		fx.release(lock)
		fx.start(nodeA)
		fx.locked(func() {
			fx.nodes[nodeB].splitGeneration = 0
			fx.generation += 20
		})
		fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeA, fx.generation))
		time.Sleep(10 * time.Second)
		if token, _ := fx.holder("k"); token != 0 {
			t.Errorf("got holder %d, want none", token)
		}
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

// The node with the newer generation never returns.
func TestOneLiveNodeIsEnough(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.splitOff(nodeB, fx.generation+10)
		c := fx.client([]string{nodeA, nodeB})
		fx.release(fx.acquire(c, "k"))
		fx.stop(nodeB)
		time.Sleep(20 * time.Second)
		fx.release(fx.acquire(c, "k"))
		if used := countByNode(fx.requests(0)); used[nodeA] != 2 || used[nodeB] != 2 {
			t.Errorf("requests by node: got %v, want 2 at each", used)
		}
	})
}
