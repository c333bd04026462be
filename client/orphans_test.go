package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// orphan has node A grant the keys and lose the replies, then cuts A off. The acquires go on
// at node B, which takes over with an empty table.
func (w *world) orphan(ctx context.Context, c *client.Client, keys []string, opts ...client.LockOption) (got []<-chan result) {
	w.on(nodeA, inTurn(wire.OpAcquire, replyLost))
	for _, key := range keys {
		got = append(got, w.acquireLater(ctx, c, key, opts...))
	}
	w.on(nodeA, nil)
	w.claim(nodeB, w.generation+10)
	w.say(nodeB, fmt.Sprintf("M %s %d", nodeB, w.generation+10))
	synctest.Wait()
	w.stop(nodeA)
	time.Sleep(time.Second)
	return got
}

// reunite makes node A active again, with the table that it had.
func (w *world) reunite() {
	w.start(nodeA)
	w.locked(func() {
		w.nodes[nodeB].claim = 0
		w.generation += 20
	})
	w.say(nodeB, fmt.Sprintf("M %s %d", nodeA, w.generation))
	time.Sleep(time.Second)
}

func TestAllAcquiresOrphanedByOneConnectionAreCancelled(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		atB  fate
		want error
	}{
		"released":  {served, nil},
		"timed out": {timedOut, client.ErrTimeout},
		"refused":   {denied, client.ErrRefused},
		"cancelled": {ignored, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
				c := w.client([]string{nodeA, nodeB})
				w.on(nodeB, inTurn(wire.OpAcquire, test.atB))
				for round := range 2 {
					ctx, cancel := context.WithCancel(t.Context())
					all := w.orphan(ctx, c, []string{"a", "b", "c"})
					cancel()
					for _, got := range all {
						r := await(t, got)
						matches(t, r.err, test.want)
						if r.err == nil {
							w.release(r.lock)
						}
					}
					equal(t, "keys held at the node that is cut off", strings.Count(w.idle(), "\n"), 3)
					w.reunite()
					w.checkIdle(fmt.Sprint("after reunion ", round))
					time.Sleep(6 * time.Second)
				}
			})
		})
	}
}

func TestTheOrphanOfALostLockIsCancelledAfterItsRelease(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		lock := w.granted(w.orphan(t.Context(), c, []string{"k"})[0])
		matches(t, c.Release(t.Context(), "k", lock.Token()), nil)
		matches(t, lock.Keep(t.Context(), time.Minute), client.ErrLost)
		for range 2 {
			matches(t, lock.Release(t.Context()), client.ErrLost)
		}
		w.reunite()
		w.checkIdle("after the reunion")
	})
}

// A cancel would release the lock, because both sendings of an acquire have the same tag.
func TestTheAcquireOfAHeldOrDetachedLockIsNotCancelled(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		w.on(nodeA, inTurn(wire.OpAcquire, cutAfter, served, cutAfter, served))
		held, detached := w.acquire(c, "held"), w.acquire(c, "detached")
		detached.Detach()
		matches(t, detached.Release(t.Context()), client.ErrReleased)
		w.move(nodeB)
		time.Sleep(time.Second)
		w.release(held)
		matches(t, c.Release(t.Context(), "detached", detached.Token()), nil)
	})
}

func TestOrphansAreCancelledAgainIfTheConnectionBreaks(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		for _, got := range w.orphan(t.Context(), c, []string{"a", "b", "c"}) {
			w.release(w.granted(got))
		}
		w.on(nodeA, inTurn(wire.OpCancel, served, doing(action{cutBefore: true}), served))
		w.reunite()
		time.Sleep(4 * time.Second)
		w.checkIdle("after the reunion")
	})
}
