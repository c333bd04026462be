package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

func TestRemovingPeerClosesItsLink(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b", "c")
	a, b, c := nodes[0], nodes[1], nodes[2]
	startInOrder(t, a, b, c)
	c.recorder.mu.Lock()
	c.failures = nil
	c.recorder.mu.Unlock()
	ab := a.link("b")
	a.cfg.Peers = []string{"b"}
	a.start()
	poll.Until(t, "c is not linked", func() bool { return a.link("c") == nil && c.link("a") == nil })
	if !a.endedBy("c", errReconfigured) {
		t.Errorf("the link ended with %v, want errReconfigured", a.ends("c"))
	}
	if f := c.awaitFailure(t); f.reason != Unlisted || f.addr != "a" {
		t.Errorf("c is %v by %s (%v), want unlisted by a", f.reason, f.addr, f.err)
	}
	poll.Until(t, "the slot is forgotten", func() bool {
		a.links.mu.Lock()
		defer a.links.mu.Unlock()
		return a.links.slots["c"] == nil
	})
	roundTrip(t, a, b)
	if a.link("b") != ab {
		t.Error("the other link was closed, too")
	}
	a.cfg.Peers = []string{"b", "c"}
	a.start()
	awaitLink(t, a, c)
}

func TestRepeatedlyRemovedPeerLinksAgain(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	b.cfg.Redial = time.Millisecond
	b.start()
	for i := range 200 {
		a.cfg.Peers = []string{"b"}[:i%2]
		a.start()
	}
	a.cfg.Peers = []string{"b"}
	a.start()
	awaitLink(t, a, b)
}

func TestChangingSelfClosesAllLinks(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	b.cfg.Peers = []string{"a", "new"}
	startInOrder(t, a, b)
	w.mu.Lock()
	w.at["new"] = w.at["a"]
	w.mu.Unlock()
	a.cfg.Self = "new"
	a.start()
	poll.Until(t, "b knows it by its new name only", func() bool { return b.link("new") != nil && b.link("a") == nil })
	poll.Until(t, "b logs the rejection of the old name", func() bool { return b.logged(rejectedByPeer(codeNotMe)) == 1 })
	poll.Until(t, "the link is up again", func() bool { return a.linked("b") == 2 })
}

func TestNodeDoesNotDialItself(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "a", "", "b", "b")
	n.start()
	n.awaitFailure(t)
	n.links.mu.Lock()
	defer n.links.mu.Unlock()
	if len(n.links.slots) != 1 {
		t.Errorf("got %d slots, want one for b", len(n.links.slots))
	}
}

func TestCloseEndsEverything(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b", "c")
	a, b := nodes[0], nodes[1]
	hang := make(chan struct{})
	a.cfg.Peers = append(a.cfg.Peers, "mute", "hangs")
	w.listen(t, "mute") // a handshake in progress
	a.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == "hangs" {
			close(hang)
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return w.dial(ctx, addr)
	}
	startAtOnce(nodes)
	awaitLink(t, a, b)
	<-hang
	stalled := w.connect(t, "a")
	stalled.greet("b", "a")

	var all sync.WaitGroup
	for range 3 {
		all.Go(a.links.Close)
	}
	all.Wait()
	if a.link("b") != nil || a.link("c") != nil {
		t.Error("a link is up after Close")
	}
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	if err := a.links.Accept(here, []byte("PEER")); !errors.Is(err, ErrClosed) {
		t.Errorf("Accept after Close returned %v, want ErrClosed", err)
	}
	a.start() // has no effect after Close
	a.links.mu.Lock()
	defer a.links.mu.Unlock()
	if len(a.links.slots) != 0 {
		t.Errorf("got %d slots after Close, want 0", len(a.links.slots))
	}
}

func TestAcceptFailsBeforeConfigure(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "b")
	stranger := w.connect(t, "a")
	stranger.send(hello{1, 1, "b", "a", newRandom(), newRandom()}.String())
	stranger.expectClosed()
	poll.Until(t, "Accept has returned", func() bool { return len(n.accepts()) == 1 })
	if err := n.accepts()[0]; !errors.Is(err, errNotConfigured) {
		t.Errorf("Accept returned %v, want errNotConfigured", err)
	}
}

func TestConfigDefaults(t *testing.T) {
	t.Parallel()
	set := Config{}.withDefaults()
	if set.Redial != defaultRedial || set.Timeout != defaultTimeout || set.Log == nil || set.Dial == nil {
		t.Errorf("got %+v, want the defaults", set)
	}
	for range 1000 {
		if pause := set.pause(); pause < 400*time.Millisecond || pause > 600*time.Millisecond {
			t.Fatalf("pause() = %v, want 400ms to 600ms", pause)
		}
	}
}
