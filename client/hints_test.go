package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// announce has a node say that the active node is at addr, so many generations ahead.
func (w *world) announce(node, addr string, ahead uint64) {
	w.say(node, fmt.Sprintf("M %s %d", addr, w.generation+ahead))
	synctest.Wait()
}

// timeQuery returns how long a query takes, which must succeed.
func (w *world) timeQuery(c *client.Client) time.Duration {
	w.t.Helper()
	start := time.Now()
	_, err := c.Query(w.t.Context(), "k")
	matches(w.t, err, nil)
	return time.Since(start)
}

func TestARedirectInAReplyIsFollowedAtOnceEveryTime(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB, nodeC, "d.test:1"}, func(t *testing.T, w *world) {
		var log logbook
		c := w.client([]string{nodeA, "d.test:1"}, logTo(log.add))
		for i, addr := range []string{nodeB, nodeC, nodeB} {
			w.moveSilently(addr)
			equal(t, "duration of the query", w.timeQuery(c), 0)
			time.Sleep(time.Second)
			equal(t, "connections", len(w.open("")), 3)
			equal(t, "connections logged as lost", log.count("server lost"), i)
		}
	})
}

func TestANamedAddressIsNotDialledIfItIsInvalidOrTheActiveIsKnown(t *testing.T) {
	t.Parallel()
	for addr, ahead := range map[string]uint64{nodeC: 0, "c.test": 1, ":7301": 1, "c.test:": 1, "unix/": 1} {
		play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
			c := w.client([]string{nodeA, nodeB})
			w.announce(nodeB, addr, ahead)
			equal(t, "duration of a query after "+addr, w.timeQuery(c), 0)
			equal(t, "dials after "+addr, c.Stats().Dials, 2)
		})
	}
}

func TestANamedAddressIsDialledFiveTimesWheneverItIsNamed(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{nodeC, "unix//run/lock.sock"} {
		play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
			c := w.client([]string{nodeA, nodeB})
			for _, want := range []uint64{5, 10} {
				w.announce(nodeB, addr, 1)
				time.Sleep(30 * time.Second)
				equal(t, "failed dials to "+addr, c.Stats().DialFailures, want)
			}
		})
	}
}

func TestAReportedNewerActiveCountsUntilItsOwnDialFails(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
		w.set(nodeC, hangs)
		c := w.client([]string{nodeA, nodeB}, client.WithDialTimeout(2*time.Second))
		w.announce(nodeB, nodeC, 10)
		w.stop(nodeB)
		w.reset(nodeA)
		synctest.Wait()
		equal(t, "duration of the query", w.timeQuery(c), 2*time.Second)
	})
}

func TestCallsWaitOneSecondForANamedAddress(t *testing.T) {
	t.Parallel()
	for mode, want := range map[dialMode]time.Duration{hangs: time.Second, refuses: 0} {
		play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
			w.set(nodeC, mode)
			c := w.client([]string{nodeA, nodeB})
			w.on(nodeA, inTurn(wire.OpQuery, redirecting(nodeC), served))
			equal(t, "duration of the query", w.timeQuery(c), want)
		})
	}
}

func TestTheHelloOfAStandbyIsAMoveOnlyIfItNamesTheActive(t *testing.T) {
	t.Parallel()
	for active, want := range map[string]uint64{nodeC: 1, "?": 0, "-": 0} {
		play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
			c := w.client([]string{nodeA, nodeB})
			w.locked(func() {
				w.nodes[nodeB].greeting = func(*session, *wire.Request) (string, bool) {
					return fmt.Sprintf("H lock/1 standby %s %d", active, w.generation+1), true
				}
			})
			w.reset(nodeB)
			synctest.Wait()
			equal(t, "moves after "+active, c.Stats().Moves, want)
			equal(t, "dials after "+active, c.Stats().Dials, 3+want)
		})
	}
}

func TestAStandbyCanNameAnotherAddressOfALostActive(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
		w.client([]string{nodeA, nodeB})
		w.stop(nodeA)
		synctest.Wait()
		w.locked(func() { w.active = nodeC })
		w.reset(nodeB)
		synctest.Wait()
		equal(t, "connections to the named address", len(w.open(nodeC)), 1)
	})
}

func TestTheNamedNodeStaysTheTargetWhenAnotherOneFails(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB, nodeC})
		w.on("", inTurn(wire.OpQuery, ignored))
		w.announce(nodeA, nodeC, 1)
		w.stop(nodeB)
		synctest.Wait()
		for range 4 {
			_, _ = c.Query(w.within(time.Millisecond), "k")
		}
		equal(t, "queries at the named node", nodesOf(w.requests(wire.OpQuery))[nodeC], 4)
	})
}
