package client_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// partitionAfterGrants makes node A grant the keys and lose the replies, then stops A. The acquires
// continue at node B, which becomes active with an empty table.
func (fx *fixture) partitionAfterGrants(ctx context.Context, c *client.Client, keys []string, opts ...client.LockOption) (got []<-chan result) {
	fx.intercept(nodeA, sequence(wire.OpAcquire, replyLost))
	for _, key := range keys {
		got = append(got, fx.acquireAsync(ctx, c, key, opts...))
	}
	fx.intercept(nodeA, nil)
	fx.splitOff(nodeB, fx.generation+10)
	fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeB, fx.generation+10))
	synctest.Wait()
	fx.stop(nodeA)
	time.Sleep(time.Second)
	return got
}

// healPartition makes node A active again, with its old table.
func (fx *fixture) healPartition() {
	fx.start(nodeA)
	fx.locked(func() {
		fx.nodes[nodeB].splitGeneration = 0
		fx.generation += 20
	})
	fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeA, fx.generation))
	time.Sleep(time.Second)
}

func TestAllAbandonedAcquiresOfConnectionAreCancelled(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		atB  response
		want error
	}{
		"released":  {served, nil},
		"timed out": {timedOut, client.ErrTimeout},
		"refused":   {denied, client.ErrRefused},
		"cancelled": {ignored, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA, nodeB})
				fx.intercept(nodeB, sequence(wire.OpAcquire, test.atB))
				for round := range 2 {
					ctx, cancel := context.WithCancel(t.Context())
					all := fx.partitionAfterGrants(ctx, c, []string{"a", "b", "c"})
					cancel()
					for _, got := range all {
						r := await(t, got)
						checkIs(t, r.err, test.want)
						if r.err == nil {
							fx.release(r.lock)
						}
					}
					checkEqual(t, "keys held at the partitioned node", strings.Count(fx.describeLocks(), "\n"), 3)
					fx.healPartition()
					fx.checkIdle(fmt.Sprint("after partition ", round))
					time.Sleep(6 * time.Second)
				}
			})
		})
	}
}

func TestAbandonedAcquireOfLostLockIsCancelled(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		lock := fx.awaitGrant(fx.partitionAfterGrants(t.Context(), c, []string{"k"})[0])
		checkIs(t, c.Release(t.Context(), "k", lock.Token()), nil)
		checkIs(t, lock.Renew(t.Context(), time.Minute), client.ErrLost)
		for range 2 {
			checkIs(t, lock.Release(t.Context()), client.ErrLost)
		}
		fx.healPartition()
		fx.checkIdle("after the partition")
	})
}

// A cancel would release the lock, because all attempts of an acquire have the same tag.
func TestAcquireOfHeldOrDetachedLockIsNotCancelled(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.intercept(nodeA, sequence(wire.OpAcquire, resetAfter, served, resetAfter, served))
		held, detached := fx.acquire(c, "held"), fx.acquire(c, "detached")
		detached.Detach()
		checkIs(t, detached.Release(t.Context()), client.ErrReleased)
		fx.activate(nodeB)
		time.Sleep(time.Second)
		fx.release(held)
		checkIs(t, c.Release(t.Context(), "detached", detached.Token()), nil)
	})
}

func TestResentAcquireIsCancelledAfterAFailoverUnlessItsAtLeastTimeLasts(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB}
	const releaseAt = 2 * time.Second
	for name, failoverAt := range map[string]time.Duration{
		"during the release": releaseAt + 100*time.Millisecond,
		"after the release":  releaseAt + 2*time.Second,
	} {
		for _, atLeast := range []time.Duration{time.Second, time.Minute} {
			t.Run(fmt.Sprint(name, ", at least ", atLeast), func(t *testing.T) {
				simulate(t, nodes, func(t *testing.T, fx *fixture) {
					c := fx.client(nodes)
					fx.intercept(nodeA, sequence(wire.OpAcquire, resetAfter, served))
					lock := fx.acquire(c, "k", client.WithAtLeast(atLeast))
					time.AfterFunc(failoverAt, func() { fx.activate(nodeB) })

					time.Sleep(releaseAt)
					fx.intercept(nodeA, func(*session, *wire.Request) action { return action{delay: 500 * time.Millisecond} })
					fx.release(lock)
					time.Sleep(50 * time.Second)

					lasts := atLeast > releaseAt
					token, _ := fx.holder("k")
					checkEqual(t, "the key is held", token != 0, lasts)
					cancelled := slices.ContainsFunc(fx.requests(wire.OpCancel), func(r request) bool { return string(r.Key) == "k" })
					checkEqual(t, "the acquire was cancelled", cancelled, !lasts)
					time.Sleep(time.Minute)
				})
			})
		}
	}
}

func TestAbandonedAcquiresAreCancelledAgainAfterReset(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		for _, got := range fx.partitionAfterGrants(t.Context(), c, []string{"a", "b", "c"}) {
			fx.release(fx.awaitGrant(got))
		}
		fx.intercept(nodeA, sequence(wire.OpCancel, served, withAction(action{resetBefore: true}), served))
		fx.healPartition()
		time.Sleep(4 * time.Second)
		fx.checkIdle("after the partition")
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
