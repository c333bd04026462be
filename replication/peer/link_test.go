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

	"github.com/caddylock/caddylock/replication/eventloop"
)

// numbered is the i-th frame of a stream: its number, and a filling of a size that
// depends on it.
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

// streams sends count numbered frames in both directions and checks that they come
// complete and in order.
func streams(t *testing.T, a, b *node, count int) {
	t.Helper()
	var all sync.WaitGroup
	for _, way := range [][2]*node{{a, b}, {b, a}} {
		from, to := way[0], way[1]
		came := make(chan struct{})
		next := 0
		to.witness.mu.Lock()
		to.onFrame = func(_ *Link, frame []byte) error {
			if !bytes.Equal(frame, numbered(next)) {
				t.Errorf("frame %d of %s is not what was sent", next, from.name)
			}
			if next++; next == count {
				close(came)
			}
			return nil
		}
		to.witness.mu.Unlock()
		all.Go(func() {
			for i := range count {
				from.send(to.name, numbered(i))
			}
			select {
			case <-came:
			case <-time.After(patience):
				t.Errorf("not everything came from %s", from.name)
			}
		})
	}
	all.Wait()
}

func TestFramesComeInOrderInBothDirections(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	startInOrder(t, nodes...)
	streams(t, nodes[0], nodes[1], 1000)
}

func TestLinksOverTLS(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	overTLS(t, nodes)
	startInOrder(t, nodes...)
	streams(t, nodes[0], nodes[1], 100)
	nodes[0].link("b").Close(errors.New("test"))
	eventually(t, "they are linked again", func() bool { return nodes[0].linked("b") > 1 && sameLink(nodes[0], nodes[1]) })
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

// overPipes links nodes by what an event loop does not take.
func overPipes(_ *testing.T, nodes []*node) {
	bare := func(conn net.Conn) net.Conn { return struct{ net.Conn }{conn} }
	wrap(nodes, bare, bare)
}

// wrap puts something around all connections.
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

func TestAFrameThatTheHandlerRejectsClosesTheLink(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	odd := errors.New("an odd frame")
	b.onFrame = func(*Link, []byte) error { return odd }
	startInOrder(t, a, b)
	a.send("b", []byte("?"))
	eventually(t, "b has closed the link", func() bool { return b.endedBy("a", odd) })
	awaitLink(t, a, b)
	a.send("b", []byte("?"))
	eventually(t, "b has closed the link again", func() bool { return len(b.ends("a")) > 1 })
	if lines := b.logged(sentenceNonsense); lines != 1 {
		t.Errorf("the log says so %d times", lines)
	}
}

func TestFramesOfImpossibleLengthCloseTheLink(t *testing.T) {
	t.Parallel()
	for _, size := range []uint32{0, MaxFrame + 1, 1<<32 - 1} {
		w := newNetwork()
		n := w.newNode(t, "a", "b")
		n.start()
		n.awaitFailure(t)
		by := w.hand(t, "a")
		by.shake("b", "a")
		if _, err := by.Write(binary.BigEndian.AppendUint32(nil, size)); err != nil {
			t.Fatal(err)
		}
		by.ended()
		eventually(t, "the link is down", func() bool { return n.endedBy("b", errFrameSize) })
		if n.logged(sentenceNonsense) != 1 {
			t.Error("the log does not say why")
		}
	}
}

func TestAPeerThatStopsReadingLosesItsLinkAndHoldsUpNobody(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	a := w.newNode(t, "a", "b", "z")
	b := w.newNode(t, "b", "a")
	a.cfg.Timeout = 300 * time.Millisecond
	startInOrder(t, a, b)
	filling := AppendFrame(nil, make([]byte, 256<<10))
	a.witness.mu.Lock()
	a.onPull = func(l *Link, buf []byte) []byte {
		if l.Addr() == "z" {
			return append(buf, filling...)
		}
		buf = append(buf, a.out[l.Addr()]...)
		delete(a.out, l.Addr())
		return buf
	}
	a.witness.mu.Unlock()
	w.hand(t, "a").shake("z", "a")
	for len(a.ends("z")) == 0 {
		roundTrip(t, a, b)
	}
	var timeout net.Error
	if err := a.ends("z")[0]; !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Errorf("the link ended by %v", err)
	}
}

// A frame is sent only when the one before has come, so each needs its own Wake.
func TestNoWakeIsLost(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	const senders, rounds = 4, 1500
	var came [senders]chan struct{}
	for i := range came {
		came[i] = make(chan struct{}, 1)
	}
	b.witness.mu.Lock()
	b.onFrame = func(_ *Link, frame []byte) error { came[frame[0]] <- struct{}{}; return nil }
	b.witness.mu.Unlock()
	var all sync.WaitGroup
	for i := range came {
		all.Go(func() {
			for range rounds {
				a.send("b", []byte{byte(i)})
				select {
				case <-came[i]:
				case <-time.After(patience):
					t.Error("a frame did not come: its Wake was lost")
					return
				}
			}
		})
	}
	all.Wait()
}

// What may wait goes out all the same, whether somebody else is in a hurry or not.
func TestNoHintIsLost(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	const senders, rounds = 4, 200
	var came [senders]chan struct{}
	for i := range came {
		came[i] = make(chan struct{}, 1)
	}
	b.witness.mu.Lock()
	b.onFrame = func(_ *Link, frame []byte) error { came[frame[0]] <- struct{}{}; return nil }
	b.witness.mu.Unlock()
	var all sync.WaitGroup
	for i := range came {
		all.Go(func() {
			for round := range rounds {
				a.sendSoon("b", []byte{byte(i)}, i == 0 && round%3 > 0)
				select {
				case <-came[i]:
				case <-time.After(patience):
					t.Error("a frame did not come: the hint was lost")
					return
				}
			}
		})
	}
	all.Wait()
}

// A frame is answered before the next one is sent, while others use the link, too.
func TestAnswersGoAtOnce(t *testing.T) {
	t.Parallel()
	eachLink(t, checkAnswers)
}

// eachLink runs a check with two nodes for each thing that may link them.
func eachLink(t *testing.T, check func(t *testing.T, a, b *node)) {
	for name, over := range map[string]func(*testing.T, []*node){
		"sockets": func(*testing.T, []*node) {}, "TLS": overTLS, "what is no socket": overPipes,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, nodes := clusterOf(t, "a", "b")
			over(t, nodes)
			startInOrder(t, nodes...)
			check(t, nodes[0], nodes[1])
		})
	}
}

func checkAnswers(t *testing.T, a, b *node) {
	t.Helper()
	answered := make(chan byte, 1)
	a.witness.mu.Lock()
	a.onFrame = func(_ *Link, frame []byte) error {
		if frame[0] == 'y' {
			answered <- frame[1]
		}
		return nil
	}
	a.witness.mu.Unlock()
	b.witness.mu.Lock()
	b.onFrame = func(l *Link, frame []byte) error {
		b.out["a"] = AppendFrame(b.out["a"], []byte{'y', frame[0]})
		l.Answer()
		return nil
	}
	b.witness.mu.Unlock()
	for i := range 3000 {
		a.send("b", []byte{byte(i)})
		b.sendSoon("a", []byte("beside"), i%2 == 0)
		select {
		case got := <-answered:
			if got != byte(i) {
				t.Fatalf("%d is answered to %d", got, byte(i))
			}
		case <-time.After(patience):
			t.Fatal("a frame is not answered")
		}
	}
}

// Whoever sends writes itself, or leaves it to the writer, and nothing is lost or comes
// twice, though the other side reads slowly and others use the link, too.
func TestWhatIsSentComesInOrder(t *testing.T) {
	t.Parallel()
	eachLink(t, checkOrder)
}

func checkOrder(t *testing.T, a, b *node) {
	t.Helper()
	const senders, frames, size = 4, 500, 5000
	var next [senders]int
	whole := make(chan struct{})
	b.witness.mu.Lock()
	b.onFrame = func(_ *Link, frame []byte) error {
		sender, number := int(frame[0]), int(binary.BigEndian.Uint16(frame[1:]))
		if number != next[sender] || len(frame) != size {
			t.Errorf("frame %d of sender %d has %d bytes, want frame %d with %d", number, sender, len(frame), next[sender], size)
		}
		next[sender] = number + 1
		if next == [senders]int{frames, frames, frames, frames} {
			close(whole)
		}
		return nil
	}
	b.witness.mu.Unlock()
	for sender := range senders {
		go func() {
			for number := range frames {
				frame := make([]byte, size)
				frame[0] = byte(sender)
				binary.BigEndian.PutUint16(frame[1:], uint16(number))
				a.witness.mu.Lock()
				a.out["b"] = AppendFrame(a.out["b"], frame)
				a.witness.mu.Unlock()
				a.link("b").Send()
			}
		}()
	}
	select {
	case <-whole:
	case <-time.After(patience):
		t.Fatal("not all frames came")
	}
}

func TestLinksMayBeWokenAndClosedFromAnywhere(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b", "c")
	for _, n := range nodes {
		n.cfg.Redial = time.Millisecond
		n.onUp = func(*Link) {
			for _, l := range n.up {
				l.Wake()
			}
		}
		n.onFrame = func(l *Link, frame []byte) error {
			for _, other := range n.up {
				other.Wake()
				if frame[0] == 'x' && other != l {
					other.Close(errors.New("closed by a frame on another link"))
				}
			}
			if frame[0] == 'y' {
				l.Close(errors.New("closed by a frame"))
			}
			return nil
		}
	}
	startAtOnce(nodes)
	for i := range 300 {
		from, to := nodes[i%3], nodes[(i+1+i/3%2)%3]
		from.send(to.name, []byte{"xyz"[i%3]})
		if l := from.link(to.name); l != nil && i%7 == 0 {
			l.Close(errors.New("closed by the test"))
		}
	}
	for i, a := range nodes {
		awaitLink(t, a, nodes[(i+1)%3])
	}
}

func TestADeadLinkIsHarmless(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	startInOrder(t, nodes...)
	l := nodes[0].link("b")
	why := errors.New("enough")
	l.Close(why)
	l.Close(errors.New("more than that"))
	eventually(t, "the link is down", func() bool { return len(nodes[0].ends("b")) > 0 })
	if got := nodes[0].ends("b")[0]; got != why {
		t.Errorf("the link ended by %v", got)
	}
	<-l.done
	for range 3 {
		l.Wake()
		l.WakeSoon()
		l.Send()
		l.Close(nil)
	}
	if l.Addr() != "b" {
		t.Error("a dead link has no address")
	}
}

func BenchmarkWake(b *testing.B) {
	l := &Link{wakeup: make(chan struct{}, 1)}
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			l.Wake()
		}
	})
}

// A node that ends says so last, and is else taken for dead.
func TestWhatIsQueuedBeforeTheEndIsWritten(t *testing.T) {
	t.Parallel()
	for range 20 {
		_, nodes := clusterOf(t, "a", "b")
		a, b := nodes[0], nodes[1]
		a.links.lastWords = patience
		came := make(chan struct{})
		const last = 99
		b.onFrame = func(_ *Link, frame []byte) error {
			if bytes.Equal(frame, numbered(last)) {
				close(came)
			}
			return nil
		}
		startInOrder(t, a, b)
		for i := range last + 1 {
			a.send("b", numbered(i))
		}
		a.links.Close()
		select {
		case <-came:
		case <-time.After(patience):
			t.Fatal("the last frame never comes")
		}
	}
}
