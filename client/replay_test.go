package client_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestInterruptedReplayRestartsUntilComplete(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(fx *fixture){
		// Another node announced the failover first, so the new active node's own notice arrives
		// during the replay.
		"replaced": func(fx *fixture) { fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeB, fx.generation)) },
		"broken":   func(fx *fixture) { fx.reset(nodeB) },
		"refused": func(fx *fixture) {
			fx.intercept(nodeB, refuseAllAsNotReady)
			time.Sleep(time.Second)
			fx.intercept(nodeB, nil)
			fx.reset(nodeB)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA, nodeB, nodeC})
				pairs := scaled(1000, 200)
				for range pairs {
					fx.release(fx.acquire(c, "k"))
				}
				fx.activateSilently(nodeB)
				for _, addr := range []string{nodeC, nodeA} {
					fx.broadcast(addr, fmt.Sprintf("M %s %d", nodeB, fx.generation))
				}
				synctest.Wait()
				fx.release(fx.acquire(c, "k"))
				end(fx)
				time.Sleep(3 * time.Second)
				releases := fx.requests(wire.OpRelease)
				repeated := make(map[uint64]bool)
				fx.locked(func() {
					for _, r := range releases {
						if r.session.node.addr == nodeB && !r.session.dropped {
							repeated[r.Token] = true
						}
					}
				})
				if len(repeated) != pairs+1 {
					t.Errorf("got %d releases on the surviving connection, want %d", len(repeated), pairs+1)
				}
				fx.reset(nodeB)
				time.Sleep(time.Second)
				if n := len(fx.requests(wire.OpRelease)) - len(releases); n != 0 {
					t.Errorf("got %d releases after the replay had completed, want 0", n)
				}
			})
		})
	}
}

func TestAllRecentReleasesAreReplayedAfterEveryFailover(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		c := fx.client(nodes)
		for move := range 3 {
			fx.intercept("", sequence(wire.OpRelease, func(r *wire.Request) action {
				return action{reply: fmt.Sprintf("R#%d %d %s", r.Tag, r.Token, r.Key)}
			}))
			// The list of recent releases wraps around and grows in the second round.
			for i := range 40 * (move + 1) {
				fx.release(fx.acquire(c, fmt.Sprint(i)))
			}
			fx.intercept("", nil)
			fx.activate(nodes[(move+1)%2])
			time.Sleep(6 * time.Second)
			fx.checkIdle(fmt.Sprint("after failover ", move))
		}
		checkEqual(t, "moves", c.Stats().Moves, 3)
	})
}

func TestReplaySends64ReleasesPerMillisecond(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		const pairs = 140
		c, start := fx.client([]string{nodeA, nodeB}), time.Now()
		for range pairs {
			fx.release(fx.acquire(c, "k"))
		}
		fx.activate(nodeB)
		time.Sleep(time.Second)
		batches := make(map[time.Duration]int)
		for _, r := range fx.requests(wire.OpRelease)[pairs:] {
			batches[r.at.Sub(start)]++
		}
		checkEqual(t, "batches", fmt.Sprint(batches), "map[0s:64 1ms:64 2ms:12]")
	})
}

func TestReleaseIsReplayedOncePerFailover(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.release(fx.acquire(c, "k"))
		for i, addr := range []string{nodeB, nodeC} {
			fx.activate(addr)
			time.Sleep(time.Second)
			fx.reset(addr)
			time.Sleep(time.Second)
			checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 2+i)
		}
	})
}

func TestReplayStartsWhenStandbyExecutesRequest(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.release(fx.acquire(c, "k"))
		fx.activateSilently(nodeB)
		fx.announce(nodeA, nodeB, 0)
		fx.timeQuery(c)
		synctest.Wait()
		checkEqual(t, "releases at the new active", countByNode(fx.requests(wire.OpRelease))[nodeB], 1)
	})
}

// A reply that the node decided while it was active does not show that it is active again.
func TestLateReplyOfOldActiveDoesNotPreventReplay(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		lock := fx.acquire(c, "k", client.WithLease(10*time.Minute))
		fx.intercept(nodeA, func(_ *session, r *wire.Request) action {
			switch r.Op {
			case wire.OpRelease:
				return action{reply: fmt.Sprintf("R#%d %d k", r.Tag, r.Token)}
			case wire.OpQuery:
				return action{delay: 100 * time.Millisecond}
			}
			return action{}
		})
		fx.release(lock)
		queried := make(chan error, 1)
		go func() {
			_, err := c.Query(t.Context(), "other")
			queried <- err
		}()
		synctest.Wait()
		fx.activateSilently(nodeB)
		fx.broadcast(nodeA, fmt.Sprintf("M %s %d", nodeB, fx.generation))
		time.Sleep(200 * time.Millisecond)
		if err := <-queried; err != nil {
			t.Errorf("query: %v", err)
		}
		fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeB, fx.generation))
		time.Sleep(4 * time.Second)
		fx.checkIdle("after the failover")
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

// The old active node confirms a release that the new one never learns of.
func TestReleasesAreReplayedAfterFailover(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]func(fx *fixture){
		"by notice": func(fx *fixture) { fx.activate(nodeB) },
		"by a crash": func(fx *fixture) {
			fx.activateSilently(nodeB)
			fx.stop(nodeA)
			fx.reset(nodeB)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA, nodeB})
				lock := fx.acquire(c, "k", client.WithLease(10*time.Minute))
				fx.intercept(nodeA, func(_ *session, r *wire.Request) action {
					if r.Op == wire.OpRelease {
						return action{reply: fmt.Sprintf("R#%d %d k", r.Tag, r.Token)}
					}
					return action{}
				})
				fx.release(lock)
				time.Sleep(3 * time.Second)
				if token, _ := fx.holder("k"); token != lock.Token() {
					t.Fatal("the key is free before the failover, want it held")
				}
				move(fx)
				time.Sleep(4 * time.Second)
				fx.checkIdle("after the failover")
			})
		})
	}
}

func TestOldReleasesAreNotReplayed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		for i := range 100 {
			fx.release(fx.acquire(c, fmt.Sprint(i)))
		}
		time.Sleep(time.Minute)
		fx.activate(nodeB)
		time.Sleep(time.Minute)
		checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 100)
	})
}

func TestReplayedReleaseThatGetsNotReadyIsRepeated(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.release(fx.acquire(c, "k"))
		fx.intercept(nodeB, sequence(wire.OpRelease, notReady, notReady, served))
		fx.activate(nodeB)
		time.Sleep(time.Minute)
		checkEqual(t, "releases at the new node", countByNode(fx.requests(wire.OpRelease))[nodeB], 3)
	})
}

func TestReplayOutlastsItsConnectionAndEndsWithEachLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c, start := fx.client([]string{nodeA, nodeB}), time.Now()
		leases := make(map[uint64]time.Duration)
		for _, lease := range []time.Duration{10 * time.Second, time.Minute} {
			lock := fx.acquire(c, "k", client.WithLease(lease))
			leases[lock.Token()] = lease
			fx.release(lock)
		}

		fx.intercept(nodeB, sequence(wire.OpRelease, notReady))
		fx.activate(nodeB)
		time.Sleep(20 * time.Second)
		fx.reset(nodeB)
		time.Sleep(time.Minute)

		last := make(map[uint64]time.Duration)
		for _, r := range fx.requests(wire.OpRelease) {
			last[r.Token] = r.at.Sub(start).Round(time.Second)
		}
		checkEqual(t, "the last attempt for each token", fmt.Sprint(last), fmt.Sprint(leases))
	})
}
