package peer

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"time"
)

// expectFrame fails the test unless the next bytes are this frame.
func (h *hand) expectFrame(payload string) {
	h.t.Helper()
	want := AppendFrame(nil, []byte(payload))
	got := make([]byte, len(want))
	_ = h.SetDeadline(time.Now().Add(patience))
	if _, err := io.ReadFull(h, got); err != nil || !bytes.Equal(got, want) {
		h.t.Fatalf("read %q, %v; want the frame %q", got, err, payload)
	}
}

// patientNode starts a node whose last frames do not depend on the speed of the machine.
func patientNode(t *testing.T, w *network, peers ...string) *node {
	n := w.newNode(t, "m", peers...)
	n.links.lastWords = patience
	n.start()
	return n
}

func TestAFrameQueuedBetweenAnEmptyPullAndCloseIsWritten(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := patientNode(t, w, "a")
	n.witness.mu.Lock()
	n.onPull = func(_ *Link, buf []byte) []byte {
		n.onPull = nil
		n.out["a"] = AppendFrame(nil, []byte("farewell"))
		go n.links.Close()
		<-n.links.ctx.Done()
		return buf
	}
	n.witness.mu.Unlock()
	a := w.hand(t, "m")
	a.shake("a", "m")
	a.expectFrame("farewell")
}

// The peer has replaced its old link by then, and dropped the frames that it had not read there.
func TestCloseCompletesAHandshakeThatThePeerHasAccepted(t *testing.T) {
	t.Parallel()
	c := cross(t, "z")
	c.m.links.lastWords = patience
	close(c.connect)
	asked, told := c.there.hear(), answer{1, c.life, newRandom()}.String()
	c.there.say(told)
	c.there.hear()

	c.m.send("z", []byte("farewell"))
	go c.m.links.Close()
	eventually(t, "Close has begun", func() bool {
		c.m.links.mu.Lock()
		defer c.m.links.mu.Unlock()
		return c.m.links.closed
	})
	c.there.say(proof([]byte(secret), "accept", asked, told))
	c.there.expectFrame("farewell")
	c.there.ended()
}

func TestCloseDoesNotWaitLongForAHandshakeThatHangs(t *testing.T) {
	t.Parallel()
	for _, proved := range []bool{false, true} {
		c := cross(t, "z")
		c.m.links.lastWords = patience
		close(c.connect)
		c.there.hear()
		if proved {
			c.m.links.lastWords = time.Millisecond
			c.there.say(answer{1, c.life, newRandom()}.String())
			c.there.hear()
		}
		began := time.Now()
		c.m.links.Close()
		if took := time.Since(began); took > patience/2 {
			t.Errorf("Close took %s (the node had sent its proof: %t)", took, proved)
		}
	}
}

func TestConcurrentClosesWriteTheLastFrameToEveryPeer(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := patientNode(t, w, "a", "b", "c")
	var peers []*hand
	for _, name := range n.cfg.Peers {
		peer := w.hand(t, "m")
		peer.shake(name, "m")
		n.send(name, []byte("first"))
		peer.expectFrame("first")
		peers = append(peers, peer)
	}
	n.witness.mu.Lock()
	for _, name := range n.cfg.Peers {
		n.out[name] = AppendFrame(nil, []byte("farewell")) // Only Close wakes the writer.
	}
	n.witness.mu.Unlock()
	var closing sync.WaitGroup
	for range 3 {
		closing.Go(func() {
			n.links.Close()
			n.check(t) // Each call returns only after the last Down.
		})
	}
	closing.Wait()
	for _, peer := range peers {
		peer.expectFrame("farewell")
		peer.ended()
	}
}

func TestALinkThatIsClosedTwiceEndsOnceForTheFirstReason(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := patientNode(t, w, "a")
	w.hand(t, "m").shake("a", "m")
	eventually(t, "the link is up", func() bool { return n.link("a") != nil })
	l, first := n.link("a"), errors.New("first")
	l.Close(first)
	l.Close(errors.New("second"))
	n.links.Close()
	if got := n.ends("a"); len(got) != 1 || got[0] != first {
		t.Errorf("the link ended with %v, want only the first reason", got)
	}
}
