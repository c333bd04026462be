package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/test/poll"
)

// numbered returns the i-th frame of a stream: i, and padding whose size depends on i.
func numbered(i int) []byte {
	size := 8 + (i*i*7919)%3000
	switch {
	case i%500 == 499:
		size = MaxFrame
	case i%50 == 49:
		size = 300 << 10
	}
	frame := bytes.Repeat([]byte{byte(i)}, size)
	binary.BigEndian.PutUint64(frame, uint64(i))
	return frame
}

// checkStreams sends count frames in each direction and checks that they arrive intact and in
// order.
func checkStreams(t *testing.T, a, b *node, count int) {
	t.Helper()
	var all sync.WaitGroup
	for _, way := range [][2]*node{{a, b}, {b, a}} {
		from, to := way[0], way[1]
		arrived := make(chan struct{})
		next := 0
		to.recorder.mu.Lock()
		to.onFrame = func(_ *Link, frame []byte) error {
			if !bytes.Equal(frame, numbered(next)) {
				t.Errorf("frame %d from %s differs from the frame sent", next, from.name)
			}
			if next++; next == count {
				close(arrived)
			}
			return nil
		}
		to.recorder.mu.Unlock()
		all.Go(func() {
			for i := range count {
				from.send(to.name, numbered(i))
			}
			select {
			case <-arrived:
			case <-time.After(patience):
				t.Errorf("timed out waiting for the frames from %s", from.name)
			}
		})
	}
	all.Wait()
}

func TestFramesArriveInOrder(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	startInOrder(t, nodes...)
	checkStreams(t, nodes[0], nodes[1], 1000)
}

func TestLinksOverTLS(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	overTLS(t, nodes)
	startInOrder(t, nodes...)
	checkStreams(t, nodes[0], nodes[1], 100)
	nodes[0].link("b").Close(errors.New("test"))
	poll.Until(t, "they are linked again", func() bool { return nodes[0].linked("b") > 1 && sameLink(nodes[0], nodes[1]) })
}

func overTLS(t *testing.T, nodes []*node) {
	t.Helper()
	identity := httptest.NewTLSServer(nil)
	identity.Close()
	server := &tls.Config{Certificates: identity.TLS.Certificates}
	client := &tls.Config{InsecureSkipVerify: true}
	wrap(nodes, func(conn net.Conn) net.Conn {
		return eventloop.WithTLS(conn, func(below net.Conn) *tls.Conn { return tls.Client(below, client) })
	}, func(conn net.Conn) net.Conn {
		return eventloop.WithTLS(conn, func(below net.Conn) *tls.Conn { return tls.Server(below, server) })
	})
}

// withoutLoop hides the sockets, so that the links have neither an event loop nor TryWrite.
func withoutLoop(_ *testing.T, nodes []*node) {
	bare := func(conn net.Conn) net.Conn { return struct{ net.Conn }{conn} }
	wrap(nodes, bare, bare)
}

// wrap wraps all connections of the nodes.
func wrap(nodes []*node, dialled, accepted func(net.Conn) net.Conn) {
	for _, n := range nodes {
		dial := n.cfg.Dial
		n.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return dialled(conn), nil
		}
		n.mu.Lock()
		n.wrap = accepted
		n.mu.Unlock()
	}
}

func TestHandlerErrorClosesLink(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	odd := errors.New("an odd frame")
	b.onFrame = func(*Link, []byte) error { return odd }
	startInOrder(t, a, b)
	a.send("b", []byte("?"))
	poll.Until(t, "b has closed the link", func() bool { return b.endedBy("a", odd) })
	awaitLink(t, a, b)
	a.send("b", []byte("?"))
	poll.Until(t, "b has closed the link again", func() bool { return len(b.ends("a")) > 1 })
	if lines := b.logged(badFrame); lines != 1 {
		t.Errorf("logged the invalid frame %d times, want 1", lines)
	}
}

func TestInvalidFrameLengthClosesLink(t *testing.T) {
	t.Parallel()
	for _, size := range []uint32{0, MaxFrame + 1, 1<<32 - 1} {
		w := newNetwork()
		n := w.newNode(t, "a", "b")
		n.start()
		n.awaitFailure(t)
		by := w.connect(t, "a")
		by.handshake("b", "a")
		if _, err := by.Write(binary.BigEndian.AppendUint32(nil, size)); err != nil {
			t.Fatal(err)
		}
		by.expectClosed()
		poll.Until(t, "the link is down", func() bool { return n.endedBy("b", errFrameSize) })
		if n.logged(badFrame) != 1 {
			t.Error("the invalid frame was not logged exactly once")
		}
	}
}

func TestStuckPeerLosesOnlyItsOwnLink(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	a := w.newNode(t, "a", "b", "z")
	b := w.newNode(t, "b", "a")
	startInOrder(t, a, b)
	w.connect(t, "a").handshake("z", "a")
	poll.Until(t, "z's link is up", func() bool { return a.link("z") != nil })
	a.cfg.Timeout = 300 * time.Millisecond // The handshakes had ample time.
	a.start()
	stuck := a.link("z")
	filling := AppendFrame(nil, make([]byte, 256<<10))
	a.recorder.mu.Lock()
	a.onPull = func(l *Link, buf []byte) []byte {
		if l.Addr() == "z" {
			return append(buf, filling...)
		}
		buf = append(buf, a.out[l.Addr()]...)
		delete(a.out, l.Addr())
		return buf
	}
	a.recorder.mu.Unlock()
	stuck.Wake()
	for len(a.ends("z")) == 0 {
		roundTrip(t, a, b)
	}
	var timeout net.Error
	if err := a.ends("z")[0]; !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Errorf("the link ended with %v, want a timeout", err)
	}
}
