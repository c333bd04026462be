package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// TestOfTwoActivesTheGreaterGenerationCounts: whichever was met first.
func TestOfTwoActivesTheGreaterGenerationCounts(t *testing.T) {
	t.Parallel()
	for name, addrs := range map[string][]string{"first": {nodeA, nodeB}, "last": {nodeB, nodeA}} {
		t.Run(name, func(t *testing.T) {
			play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
				w.claim(nodeB, w.generation+10)
				c := w.client(addrs)
				for range 10 {
					w.release(w.acquire(c, "k"))
				}
				if used := nodesOf(w.requests(0)); used[nodeB] != 20 {
					t.Errorf("requests by node: %v, want all at the greater generation", used)
				}
			})
		})
	}
}

func TestASmallerGenerationIsIgnored(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		w.claim(nodeB, 5)
		c := w.client([]string{nodeA, nodeB})
		w.say(nodeB, "M b.test:7301 5")
		w.say(nodeA, "M b.test:7301 5")
		for range 10 {
			w.release(w.acquire(c, "k"))
		}
		// One may have been asked again: who names another node has no say itself.
		if used := nodesOf(w.requests(0)); used[nodeA] < 20 || len(used) != 1 {
			t.Errorf("requests by node: %v, want all at the greater generation", used)
		}
		w.reset(nodeB)
		time.Sleep(time.Second)
		w.release(w.acquire(c, "k"))
		if used := nodesOf(w.requests(0)); used[nodeA] < 22 || len(used) != 1 {
			t.Errorf("requests by node: %v, want all at the greater generation", used)
		}
	})
}

// TestAWaiterLeavesANodeThatSteppedBackForAnOlderOne: its storage and its peers'
// were lost, so generations began anew by a clock that is behind.
func TestAWaiterLeavesANodeThatSteppedBackForAnOlderOne(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		w.hold("k", time.Hour)
		got := w.acquireLater(t.Context(), c, "k")
		synctest.Wait()
		w.locked(func() { w.generation -= 50 })
		w.move(nodeB)
		w.let("k")
		w.release(w.granted(got))
	})
}

// TestAWaiterAsksAgainANodeThatIsActiveAnew: a handoff failed at its last step, and
// the node keeps places only for those who come back.
func TestAWaiterAsksAgainANodeThatIsActiveAnew(t *testing.T) {
	t.Parallel()
	for _, newer := range []int{+1, -50} {
		t.Run(fmt.Sprint(newer), func(t *testing.T) {
			play(t, []string{nodeA}, func(t *testing.T, w *world) {
				c := w.client([]string{nodeA})
				w.hold("k", time.Hour)
				got := w.acquireLater(t.Context(), c, "k")
				synctest.Wait()
				w.locked(func() { w.generation = uint64(int(w.generation) + newer - 1) })
				w.move(nodeA)
				synctest.Wait()
				w.let("k")
				w.release(w.granted(got))
			})
		})
	}
}

// TestAWaiterLeavesAnActiveThatWasReplaced: even if that one says nothing.
func TestAWaiterLeavesAnActiveThatWasReplaced(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		w.leaves = true
		c := w.client([]string{nodeA, nodeB})
		w.hold("k", time.Hour)
		got := w.acquireLater(t.Context(), c, "k")
		generation := w.generation + 10
		w.claim(nodeB, generation)
		w.say(nodeB, fmt.Sprintf("M %s %d", nodeB, generation))
		lock := w.granted(got)
		if used := nodesOf(w.requests(0)); used[nodeB] == 0 {
			t.Errorf("requests by node: %v", used)
		}
		w.release(lock)
	})
}

// TestOfTwoActiveNodesOneIsUsed: they were cut off from each other and took the same
// generation. Who waits at the other one goes there, too, and what was released at the
// other one is released.
func TestOfTwoActiveNodesOneIsUsed(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
		w.leaves = true
		c := w.client([]string{nodeA, nodeB, nodeC})
		w.hold("k", time.Hour)
		generation := w.generation + 10
		released := 0
		for _, addr := range []string{nodeC, nodeB} {
			waiting := w.acquireLater(t.Context(), c, "k")
			asked := len(w.requests(0))
			table := w.claim(addr, generation)
			w.locked(func() { table.token += uint64(released) }) // no node issues another's tokens
			w.say(addr, fmt.Sprintf("M %s %d", addr, generation))
			w.release(w.granted(waiting))
			synctest.Wait()
			before := w.requests(0)
			if used := nodesOf(before[asked:]); used[addr] < 1+released {
				t.Errorf("requests by node: %v, want %d repeated releases at %s", used, released, addr)
			}
			for range 10 {
				w.release(w.acquire(c, "other"))
			}
			if used := nodesOf(w.requests(0)[len(before):]); used[addr] != 20 {
				t.Errorf("requests by node: %v, want all at %s", used, addr)
			}
			released += 11
			w.locked(func() { table.hold(table.lockOf("k"), acquireID{"stranger", 0}, time.Hour) })
		}
	})
}

// An open connection is a sign of its generation until it drops, however old its hello is.
func TestAnOlderActiveCountsOnly15SecondsAfterTheNewerOneWasLost(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		w.claim(nodeB, w.generation+10)
		c := w.client([]string{nodeA, nodeB}, client.WithUnavailableAfter(time.Minute))
		for range 2 {
			time.Sleep(time.Minute)
			w.stop(nodeB)
			start := time.Now()
			// A lost connection to the older node is no sign of the newer one.
			time.Sleep(5 * time.Second)
			w.reset(nodeA)
			time.Sleep(10*time.Second - time.Millisecond)
			_, err := c.Query(w.within(time.Millisecond), "k")
			matches(t, err, client.ErrUnavailable)
			w.release(w.acquire(c, "k"))
			equal(t, "time until the older node is used", time.Since(start), 15*time.Second)
			w.start(nodeB)
		}
	})
}

func TestANoticeOfTheNewerActiveIsASignOfItsGeneration(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
		w.claim(nodeB, w.generation+10)
		c := w.client([]string{nodeA, nodeB, nodeC})
		w.stop(nodeB)
		time.Sleep(10 * time.Second)
		w.say(nodeC, fmt.Sprintf("M %s %d", nodeB, w.generation+10))
		time.Sleep(9 * time.Second)
		_, err := c.Query(t.Context(), "k")
		matches(t, err, client.ErrUnavailable)
	})
}

func TestWaitersOnAllConnectionsLeaveAReplacedActiveAtOnce(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]bool{"current connections": false, "replaced connections": true} {
		t.Run(name, func(t *testing.T) {
			play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
				c := w.client([]string{nodeA})
				w.on(nodeA, inTurn(wire.OpAcquire, ignored))
				var all []<-chan result
				for i := range 6 {
					all = append(all, w.acquireLater(w.within(time.Minute), c, fmt.Sprint(i)))
				}
				if replace {
					w.askForOthers(nodeA)
				}
				w.moveSilently(nodeB)
				start, hellos := time.Now(), w.requests(wire.OpHello)
				hellos[len(hellos)-1].s.sayLater(fmt.Sprintf("M %s %d", nodeB, w.generation))
				for _, got := range all {
					w.release(w.granted(got))
				}
				equal(t, "time until all are granted", time.Since(start), 0)
			})
		})
	}
}

func TestAWaiterOnAReplacedConnectionLeavesTheSecondOfTwoEqualActives(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		w.claim(nodeB, w.generation)
		w.stop(nodeA)
		w.on(nodeB, inTurn(wire.OpAcquire, ignored))
		got := w.acquireLater(w.within(5*time.Second), w.client([]string{nodeA, nodeB}), "k")
		w.askForOthers(nodeB)
		equal(t, "acquires sent before the first node is back", len(w.requests(wire.OpAcquire)), 1)
		w.start(nodeA)
		w.release(w.granted(got))
	})
}

func TestAWaiterStaysWhenAnOlderActiveConnects(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		w.moveSilently(nodeB)
		w.claim(nodeA, w.generation-1)
		w.hold("k", time.Second)
		got := w.acquireLater(t.Context(), w.client([]string{nodeA, nodeB}), "k")
		w.reset(nodeA)
		w.release(w.granted(got))
		equal(t, "acquires sent", len(w.requests(wire.OpAcquire)), 1)
	})
}
