package peer

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// clusterOf makes nodes that all know each other.
func clusterOf(t *testing.T, names ...string) (*network, []*node) {
	t.Helper()
	w := newNetwork()
	var nodes []*node
	for _, name := range names {
		others := slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
		nodes = append(nodes, w.newNode(t, name, others...))
	}
	return w, nodes
}

// startAtOnce starts all nodes concurrently.
func startAtOnce(nodes []*node) {
	var ready, done sync.WaitGroup
	ready.Add(len(nodes))
	for _, n := range nodes {
		done.Go(func() {
			ready.Done()
			ready.Wait()
			n.start()
		})
	}
	done.Wait()
}

// There is no redial here: the pause is an hour.
func TestSimultaneousStartLeavesOneLinkPerPair(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{"a", "b"}, {"a", "b", "c"}} {
		t.Run(fmt.Sprint(len(names)), func(t *testing.T) {
			t.Parallel()
			for round := range effort.Of(40, 200) {
				startTogether(t, round, names)
			}
		})
	}
}

func startTogether(t *testing.T, round int, names []string) {
	t.Run(fmt.Sprint(round), func(t *testing.T) {
		_, nodes := clusterOf(t, names...)
		startAtOnce(nodes)
		for i, a := range nodes {
			for _, b := range nodes[i+1:] {
				awaitLink(t, a, b)
				roundTrip(t, a, b)
			}
		}
		for _, n := range nodes {
			for _, f := range n.failed() {
				if f.reason != Silent { // A dial may arrive before the peer is configured.
					t.Errorf("%s reports %s as %v (%v), want silent", n.name, f.addr, f.reason, f.err)
				}
			}
			for _, other := range nodes {
				if n.linked(other.name) > 3 {
					t.Errorf("%s linked %d times with %s, want at most 3", n.name, n.linked(other.name), other.name)
				}
			}
			if n.logs.Len() > 0 {
				t.Errorf("%s logged %v, want nothing", n.name, n.logs.All())
			}
		}
	})
}

// roundTrip sends a frame from a to b, then one back. It resends a frame if the link is replaced.
func roundTrip(t *testing.T, a, b *node) {
	t.Helper()
	for _, way := range [][2]*node{{a, b}, {b, a}} {
		from, to := way[0], way[1]
		var arrived atomic.Bool
		to.recorder.mu.Lock()
		to.onFrame = func(l *Link, frame []byte) error {
			if l.Addr() == from.name && string(frame) == "round trip" {
				arrived.Store(true)
			}
			return nil
		}
		to.recorder.mu.Unlock()
		var over *Link
		poll.Until(t, "a frame has come from "+from.name+" to "+to.name, func() bool {
			if l := from.link(to.name); l != nil && l != over {
				over = l
				from.send(to.name, []byte("round trip"))
			}
			return arrived.Load()
		})
	}
}

// Each connection waits until both have been made, so that both handshakes run at
// the same time.
func TestCrossedHandshakesEndWithOneLink(t *testing.T) {
	t.Parallel()
	for round := range 100 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			w, nodes := clusterOf(t, "a", "b")
			var both sync.WaitGroup
			both.Add(2)
			for _, n := range nodes {
				first := sync.OnceFunc(both.Done)
				n.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					conn, err := w.dial(ctx, addr)
					first()
					both.Wait()
					return conn, err
				}
			}
			startAtOnce(nodes)
			awaitLink(t, nodes[0], nodes[1])
			roundTrip(t, nodes[0], nodes[1])
			for _, n := range nodes {
				if len(n.failed())+n.logs.Len() > 0 {
					t.Errorf("%s got the failures %v and the log %v, want neither", n.name, n.failed(), n.logs.All())
				}
			}
		})
	}
}

func TestRestartedPeerLinksAtOnce(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startAtOnce(nodes)
	awaitLink(t, a, b)
	for range 3 {
		b.kill(w)
		poll.Until(t, "a has no link", func() bool { return a.link("b") == nil })
		poll.Until(t, "a is refused at once", func() bool {
			failed := a.failed()
			return len(failed) > 0 && failed[len(failed)-1].reason == Refused
		})
		b = w.newNode(t, "b", "a")
		b.start()
		awaitLink(t, a, b)
	}
}

func TestRestartedPeerReplacesStaleLink(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	a := w.newNode(t, "a", "b")
	a.cfg.Redial = time.Millisecond
	a.start()
	ghost := w.connect(t, "a")
	ghost.handshake("b", "a")
	poll.Until(t, "the former b is linked", func() bool { return a.link("b") != nil })
	old := a.link("b")

	b := w.newNode(t, "b", "a")
	b.cfg.Redial = time.Millisecond
	b.start()
	awaitLink(t, a, b)
	if a.link("b") == old {
		t.Error("the link of the former b is still there")
	}
	ghost.expectClosed()
}
