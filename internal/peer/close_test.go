package peer

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// expectFrame fails the test unless the next bytes are this frame.
func (h *fakePeer) expectFrame(payload string) {
	h.t.Helper()
	want := AppendFrame(nil, []byte(payload))
	got := make([]byte, len(want))
	_ = h.SetDeadline(time.Now().Add(patience))
	if _, err := io.ReadFull(h, got); err != nil || !bytes.Equal(got, want) {
		h.t.Fatalf("read %q, %v; want the frame %q", got, err, payload)
	}
}

// patientNode starts a node whose grace period for Close does not expire on a slow machine.
func patientNode(t *testing.T, w *network, peers ...string) *node {
	n := w.newNode(t, "m", peers...)
	n.links.closeGrace = patience
	n.start()
	return n
}

func TestCloseWritesFrameQueuedAfterEmptyPull(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := patientNode(t, w, "a")
	n.recorder.mu.Lock()
	n.onPull = func(_ *Link, buf []byte) []byte {
		n.onPull = nil
		n.out["a"] = AppendFrame(nil, []byte("farewell"))
		go n.links.Close()
		<-n.links.ctx.Done()
		return buf
	}
	n.recorder.mu.Unlock()
	a := w.connect(t, "m")
	a.handshake("a", "m")
	a.expectFrame("farewell")
}

// The peer has replaced its old link by then, and dropped the frames that it had not read there.
func TestCloseCompletesAcceptedHandshake(t *testing.T) {
	t.Parallel()
	c := cross(t, "z")
	c.m.links.closeGrace = patience
	close(c.connect)
	helloLine, answerLine := c.accepted.readLine(), answer{1, c.incarnation, newRandom()}.String()
	c.accepted.send(answerLine)
	c.accepted.readLine()

	c.m.send("z", []byte("farewell"))
	go c.m.links.Close()
	poll.Until(t, "Close has begun", func() bool {
		c.m.links.mu.Lock()
		defer c.m.links.mu.Unlock()
		return c.m.links.closed
	})
	c.accepted.send(proof([]byte(secret), "accept", helloLine, answerLine))
	c.accepted.expectFrame("farewell")
	c.accepted.expectClosed()
}

func TestCloseAbandonsStalledHandshake(t *testing.T) {
	t.Parallel()
	for _, proved := range []bool{false, true} {
		c := cross(t, "z")
		c.m.links.closeGrace = patience
		close(c.connect)
		c.accepted.readLine()
		if proved {
			c.m.links.closeGrace = time.Millisecond
			c.accepted.send(answer{1, c.incarnation, newRandom()}.String())
			c.accepted.readLine()
		}
		began := time.Now()
		c.m.links.Close()
		if took := time.Since(began); took > patience/2 {
			t.Errorf("Close took %s (the node had sent its proof: %t)", took, proved)
		}
	}
}

func TestConcurrentClosesWriteLastFrames(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := patientNode(t, w, "a", "b", "c")
	var peers []*fakePeer
	for _, name := range n.cfg.Peers {
		peer := w.connect(t, "m")
		peer.handshake(name, "m")
		n.send(name, []byte("first"))
		peer.expectFrame("first")
		peers = append(peers, peer)
	}
	n.recorder.mu.Lock()
	for _, name := range n.cfg.Peers {
		n.out[name] = AppendFrame(nil, []byte("farewell")) // Only Close wakes the writer.
	}
	n.recorder.mu.Unlock()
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
		peer.expectClosed()
	}
}

func TestLinkKeepsFirstCloseReason(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := patientNode(t, w, "a")
	w.connect(t, "m").handshake("a", "m")
	poll.Until(t, "the link is up", func() bool { return n.link("a") != nil })
	l, first := n.link("a"), errors.New("first")
	l.Close(first)
	l.Close(errors.New("second"))
	n.links.Close()
	if got := n.ends("a"); len(got) != 1 || got[0] != first {
		t.Errorf("the link ended with %v, want only the first reason", got)
	}
}
