package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// TestReleasesAreRepeatedUntilAllAreDone: the connection on which that begins ends too soon.
func TestReleasesAreRepeatedUntilAllAreDone(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(w *world){
		// Another node was faster to say who is active, so the new active one wants a
		// new connection when it has begun to answer.
		"replaced": func(w *world) { w.say(nodeB, fmt.Sprintf("M %s %d", nodeB, w.generation)) },
		"broken":   func(w *world) { w.reset(nodeB) },
		"refused": func(w *world) {
			w.on(nodeB, notReady)
			time.Sleep(time.Second)
			w.on(nodeB, nil)
			w.reset(nodeB)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
				c := w.client([]string{nodeA, nodeB, nodeC})
				pairs := scaled(1000, 200)
				for range pairs {
					w.release(w.acquire(c, "k"))
				}
				w.moveSilently(nodeB)
				for _, addr := range []string{nodeC, nodeA} {
					w.say(addr, fmt.Sprintf("M %s %d", nodeB, w.generation))
				}
				synctest.Wait()
				w.release(w.acquire(c, "k"))
				end(w)
				time.Sleep(3 * time.Second)
				releases := w.requests(wire.OpRelease)
				repeated := make(map[uint64]bool)
				w.locked(func() {
					for _, r := range releases {
						if r.s.node.addr == nodeB && !r.s.gone {
							repeated[r.Token] = true
						}
					}
				})
				if len(repeated) != pairs+1 {
					t.Errorf("%d releases were repeated on the connection that lasts, want %d", len(repeated), pairs+1)
				}
				w.reset(nodeB)
				time.Sleep(time.Second)
				if n := len(w.requests(wire.OpRelease)) - len(releases); n != 0 {
					t.Errorf("%d releases were repeated when all had been done", n)
				}
			})
		})
	}
}

// notReady is a node that does not know whether it is active, but answers pings.
func notReady(_ *session, r *wire.Request) action {
	if len(r.Key) == 0 {
		return action{}
	}
	return action{say: line(&wire.Reply{
		Kind: wire.KindError, Code: wire.CodeNotReady, Tag: r.Tag, Op: r.Op, Target: r.Target, Key: r.Key,
	})}
}

func TestAllRecentReleasesAreRepeatedAfterEveryMove(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB}
	play(t, nodes, func(t *testing.T, w *world) {
		c := w.client(nodes)
		for move := range 3 {
			w.on("", inTurn(wire.OpRelease, func(r *wire.Request) action {
				return action{say: fmt.Sprintf("R#%d %d %s", r.Tag, r.Token, r.Key)}
			}))
			// The list of recent releases wraps around and grows in the second round.
			for i := range 40 * (move + 1) {
				w.release(w.acquire(c, fmt.Sprint(i)))
			}
			w.on("", nil)
			w.move(nodes[(move+1)%2])
			time.Sleep(6 * time.Second)
			w.checkIdle(fmt.Sprint("after move ", move))
		}
		equal(t, "moves", c.Stats().Moves, 3)
	})
}

func TestReleasesAreRepeated64EachMillisecond(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		const pairs = 140
		c, start := w.client([]string{nodeA, nodeB}), time.Now()
		for range pairs {
			w.release(w.acquire(c, "k"))
		}
		w.move(nodeB)
		time.Sleep(time.Second)
		batches := make(map[time.Duration]int)
		for _, r := range w.requests(wire.OpRelease)[pairs:] {
			batches[r.at.Sub(start)]++
		}
		equal(t, "batches", fmt.Sprint(batches), "map[0s:64 1ms:64 2ms:12]")
	})
}

func TestAReleaseIsRepeatedOnceForEachMove(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB, nodeC})
		w.release(w.acquire(c, "k"))
		for i, addr := range []string{nodeB, nodeC} {
			w.move(addr)
			time.Sleep(time.Second)
			w.reset(addr)
			time.Sleep(time.Second)
			equal(t, "releases", len(w.requests(wire.OpRelease)), 2+i)
		}
	})
}

func TestReleasesAreRepeatedToAStandbyThatBeginsToAnswer(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		w.release(w.acquire(c, "k"))
		w.moveSilently(nodeB)
		w.announce(nodeA, nodeB, 0)
		w.timeQuery(c)
		synctest.Wait()
		equal(t, "releases at the new active", nodesOf(w.requests(wire.OpRelease))[nodeB], 1)
	})
}
