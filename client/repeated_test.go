package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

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

// refuseAllAsNotReady is the hook of a node that answers only hellos, pings and X.
func refuseAllAsNotReady(_ *session, r *wire.Request) action {
	if len(r.Key) == 0 {
		return action{}
	}
	return action{reply: formatReply(&wire.Reply{
		Kind: wire.KindError, Code: wire.CodeNotReady, Tag: r.Tag, Op: r.Op, Target: r.Target, Key: r.Key,
	})}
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
