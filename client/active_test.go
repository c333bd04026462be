package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestNewerGenerationWinsInAnyAddressOrder(t *testing.T) {
	t.Parallel()
	for name, addrs := range map[string][]string{"first": {nodeA, nodeB}, "last": {nodeB, nodeA}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				fx.splitOff(nodeB, fx.generation+10)
				c := fx.client(addrs)
				for range 10 {
					fx.release(fx.acquire(c, "k"))
				}
				if used := countByNode(fx.requests(0)); used[nodeB] != 20 {
					t.Errorf("requests by node: got %v, want all at the greater generation", used)
				}
			})
		})
	}
}

func TestOlderGenerationIsIgnored(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.splitOff(nodeB, 5)
		c := fx.client([]string{nodeA, nodeB})
		fx.broadcast(nodeB, "M b.test:7301 5")
		fx.broadcast(nodeA, "M b.test:7301 5")
		for range 10 {
			fx.release(fx.acquire(c, "k"))
		}
		// The notice marks node A as inactive, so one request may have been resent.
		if used := countByNode(fx.requests(0)); used[nodeA] < 20 || len(used) != 1 {
			t.Errorf("requests by node: got %v, want all at the greater generation", used)
		}
		fx.reset(nodeB)
		time.Sleep(time.Second)
		fx.release(fx.acquire(c, "k"))
		if used := countByNode(fx.requests(0)); used[nodeA] < 22 || len(used) != 1 {
			t.Errorf("requests by node: got %v, want all at the greater generation", used)
		}
	})
}

// Generations go back if all nodes lose their storage and the clock is behind.
func TestWaiterFollowsHandoffToOlderGeneration(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k")
		synctest.Wait()
		fx.locked(func() { fx.generation -= 50 })
		fx.activate(nodeB)
		fx.free("k")
		fx.release(fx.awaitGrant(got))
	})
}

// After a handoff fails at its last step, the node keeps the places only of waiters that resend.
func TestWaiterResendsToReactivatedNode(t *testing.T) {
	t.Parallel()
	for _, newer := range []int{+1, -50} {
		t.Run(fmt.Sprint(newer), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.hold("k", time.Hour)
				got := fx.acquireAsync(t.Context(), c, "k")
				synctest.Wait()
				fx.locked(func() { fx.generation = uint64(int(fx.generation) + newer - 1) })
				fx.activate(nodeA)
				synctest.Wait()
				fx.free("k")
				fx.release(fx.awaitGrant(got))
			})
		})
	}
}

func TestWaiterLeavesSilentSupersededNode(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.allowLeftovers = true
		c := fx.client([]string{nodeA, nodeB})
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k")
		generation := fx.generation + 10
		fx.splitOff(nodeB, generation)
		fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeB, generation))
		lock := fx.awaitGrant(got)
		if used := countByNode(fx.requests(0)); used[nodeB] == 0 {
			t.Errorf("requests by node: got %v, want some at node B", used)
		}
		fx.release(lock)
	})
}

// Two partitioned nodes chose the same generation. Waiters and recent releases must move to the one
// that the client picks.
func TestOneOfTwoEqualActiveNodesIsUsed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.allowLeftovers = true
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.hold("k", time.Hour)
		generation := fx.generation + 10
		released := 0
		for _, addr := range []string{nodeC, nodeB} {
			waiting := fx.acquireAsync(t.Context(), c, "k")
			start := len(fx.requests(0))
			table := fx.splitOff(addr, generation)
			fx.locked(func() { table.token += uint64(released) }) // keep the tokens of the nodes distinct
			fx.broadcast(addr, fmt.Sprintf("M %s %d", addr, generation))
			fx.release(fx.awaitGrant(waiting))
			synctest.Wait()
			before := fx.requests(0)
			if used := countByNode(before[start:]); used[addr] < 1+released {
				t.Errorf("requests by node: got %v, want %d repeated releases at %s", used, released, addr)
			}
			for range 10 {
				fx.release(fx.acquire(c, "other"))
			}
			if used := countByNode(fx.requests(0)[len(before):]); used[addr] != 20 {
				t.Errorf("requests by node: got %v, want all at %s", used, addr)
			}
			released += 11
			fx.locked(func() { table.hold(table.lockOf("k"), acquireID{"other client", 0}, time.Hour) })
		}
	})
}

// The 15 seconds start when the connection drops, not at its hello.
func TestOlderActiveIsUsed15SecondsAfterNewerIsLost(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.splitOff(nodeB, fx.generation+10)
		c := fx.client([]string{nodeA, nodeB}, client.WithUnavailableAfter(time.Minute))
		for range 2 {
			time.Sleep(time.Minute)
			fx.stop(nodeB)
			start := time.Now()
			// Losing the connection to the older node must not restart the 15 seconds.
			time.Sleep(5 * time.Second)
			fx.reset(nodeA)
			time.Sleep(10*time.Second - time.Millisecond)
			_, err := c.Query(fx.timeout(time.Millisecond), "k")
			checkIs(t, err, client.ErrUnavailable)
			fx.release(fx.acquire(c, "k"))
			checkEqual(t, "time until the older node is used", time.Since(start), 15*time.Second)
			fx.start(nodeB)
		}
	})
}

func TestNoticeOfNewerActiveDelaysFallback(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.splitOff(nodeB, fx.generation+10)
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.stop(nodeB)
		time.Sleep(10 * time.Second)
		fx.broadcast(nodeC, fmt.Sprintf("M %s %d", nodeB, fx.generation+10))
		time.Sleep(9 * time.Second)
		_, err := c.Query(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
	})
}

func TestAllWaitersLeaveSupersededNodeAtOnce(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]bool{"current connections": false, "replaced connections": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.intercept(nodeA, sequence(wire.OpAcquire, ignored))
				var all []<-chan result
				for i := range 6 {
					all = append(all, fx.acquireAsync(fx.timeout(time.Minute), c, fmt.Sprint(i)))
				}
				if replace {
					fx.requestReplacements(nodeA)
				}
				fx.activateSilently(nodeB)
				start, hellos := time.Now(), fx.requests(wire.OpHello)
				hellos[len(hellos)-1].session.lockAndSend(fmt.Sprintf("M %s %d", nodeB, fx.generation))
				for _, got := range all {
					fx.release(fx.awaitGrant(got))
				}
				checkEqual(t, "time until all are granted", time.Since(start), 0)
			})
		})
	}
}

func TestWaiterOnDrainingConnectionLeavesTieLoser(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.splitOff(nodeB, fx.generation)
		fx.stop(nodeA)
		fx.intercept(nodeB, sequence(wire.OpAcquire, ignored))
		got := fx.acquireAsync(fx.timeout(5*time.Second), fx.client([]string{nodeA, nodeB}), "k")
		fx.requestReplacements(nodeB)
		checkEqual(t, "acquires sent before the first node is back", len(fx.requests(wire.OpAcquire)), 1)
		fx.start(nodeA)
		fx.release(fx.awaitGrant(got))
	})
}

func TestWaiterStaysWhenOlderActiveConnects(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.activateSilently(nodeB)
		fx.splitOff(nodeA, fx.generation-1)
		fx.hold("k", time.Second)
		got := fx.acquireAsync(t.Context(), fx.client([]string{nodeA, nodeB}), "k")
		fx.reset(nodeA)
		fx.release(fx.awaitGrant(got))
		checkEqual(t, "acquires sent", len(fx.requests(wire.OpAcquire)), 1)
	})
}

func TestOlderActiveIsUsedAlthoughStandbyIsConnected(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.splitOff(nodeB, fx.generation+10)
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.release(fx.acquire(c, "k"))
		fx.stop(nodeB)
		retryUntilGranted(t, fx, c)
	})
}

// The reported node is reachable, but is a standby.
func TestFalseReportOfNewerGenerationExpires(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.broadcast(nodeC, fmt.Sprintf("M %s %d", nodeB, fx.generation+10))
		synctest.Wait()
		retryUntilGranted(t, fx, c)
	})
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

// retryUntilGranted retries an acquire for longer than any failover should take.
func retryUntilGranted(t *testing.T, fx *fixture, c *client.Client) {
	t.Helper()
	for start := time.Now(); time.Since(start) < 2*time.Minute; time.Sleep(time.Second) {
		if lock, err := c.TryAcquire(t.Context(), "k"); err == nil {
			fx.release(lock)
			return
		}
	}
	t.Error("nothing was granted in 2 minutes, though one node is active")
}
