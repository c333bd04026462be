package peer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

func TestNoWakeIsLost(t *testing.T) {
	t.Parallel()
	checkWakes(t, 1500, func(_, _ int) bool { return true })
}

func TestNoWakeSoonIsLost(t *testing.T) {
	t.Parallel()
	checkWakes(t, 200, func(sender, round int) bool { return sender == 0 && round%3 > 0 })
}

// checkWakes runs senders that each wait for one frame to arrive before they send the next, so
// every frame needs its own wakeup. urgent chooses between Wake and WakeSoon.
func checkWakes(t *testing.T, rounds int, urgent func(sender, round int) bool) {
	t.Helper()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	const senders = 4
	var arrived [senders]chan struct{}
	for i := range arrived {
		arrived[i] = make(chan struct{}, 1)
	}
	b.recorder.mu.Lock()
	b.onFrame = func(_ *Link, frame []byte) error { arrived[frame[0]] <- struct{}{}; return nil }
	b.recorder.mu.Unlock()
	var all sync.WaitGroup
	for i := range arrived {
		all.Go(func() {
			for round := range rounds {
				a.sendSoon("b", []byte{byte(i)}, urgent(i, round))
				select {
				case <-arrived[i]:
				case <-time.After(patience):
					t.Error("a frame did not arrive: its wakeup was lost")
					return
				}
			}
		})
	}
	all.Wait()
}

// Each frame is answered before the next is sent, while other frames share the link.
func TestAnswerIsWrittenAtOnce(t *testing.T) {
	t.Parallel()
	eachLink(t, checkAnswers)
}

// eachLink runs check with two nodes over each kind of connection.
func eachLink(t *testing.T, check func(t *testing.T, a, b *node)) {
	for name, over := range map[string]func(*testing.T, []*node){
		"sockets": func(*testing.T, []*node) {}, "TLS": overTLS, "no event loop": withoutLoop,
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
	a.recorder.mu.Lock()
	a.onFrame = func(_ *Link, frame []byte) error {
		if frame[0] == 'y' {
			answered <- frame[1]
		}
		return nil
	}
	a.recorder.mu.Unlock()
	b.recorder.mu.Lock()
	b.onFrame = func(l *Link, frame []byte) error {
		b.out["a"] = AppendFrame(b.out["a"], []byte{'y', frame[0]})
		l.Answer()
		return nil
	}
	b.recorder.mu.Unlock()
	for i := range 3000 {
		a.send("b", []byte{byte(i)})
		b.sendSoon("a", []byte("beside"), i%2 == 0)
		select {
		case got := <-answered:
			if got != byte(i) {
				t.Fatalf("got the answer %d, want %d", got, byte(i))
			}
		case <-time.After(patience):
			t.Fatal("a frame is not answered")
		}
	}
}

func TestFramesOfOneReadShareAnAnswer(t *testing.T) {
	t.Parallel()
	eachLink(t, func(t *testing.T, a, b *node) {
		const frames = 100
		received, writes := 0, 0
		b.recorder.mu.Lock()
		b.onFrame = func(l *Link, frame []byte) error {
			received++
			if len(b.out["a"]) == 0 {
				writes++
			}
			b.out["a"] = AppendFrame(b.out["a"], frame)
			l.Answer()
			return nil
		}
		b.recorder.mu.Unlock()

		a.recorder.mu.Lock()
		for range frames {
			a.out["b"] = AppendFrame(a.out["b"], []byte("entries"))
		}
		a.recorder.mu.Unlock()
		a.link("b").Wake()

		poll.Until(t, "all frames are answered", func() bool {
			b.recorder.mu.Lock()
			defer b.recorder.mu.Unlock()
			return received == frames && len(b.out["a"]) == 0
		})
		// The writer's first pulls may come between two frames.
		if writes > frames/10 {
			t.Errorf("%d frames were answered in %d writes", frames, writes)
		}
	})
}

// Concurrent calls of Send alternate with the writer while the peer reads slowly. No frame may be
// lost or repeated.
func TestSendKeepsOrder(t *testing.T) {
	t.Parallel()
	eachLink(t, checkOrder)
}

func checkOrder(t *testing.T, a, b *node) {
	t.Helper()
	const senders, frames, size = 4, 500, 5000
	var next [senders]int
	whole := make(chan struct{})
	b.recorder.mu.Lock()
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
	b.recorder.mu.Unlock()
	for sender := range senders {
		go func() {
			for number := range frames {
				frame := make([]byte, size)
				frame[0] = byte(sender)
				binary.BigEndian.PutUint16(frame[1:], uint16(number))
				a.recorder.mu.Lock()
				a.out["b"] = AppendFrame(a.out["b"], frame)
				a.recorder.mu.Unlock()
				a.link("b").Send()
			}
		}()
	}
	select {
	case <-whole:
	case <-time.After(patience):
		t.Fatal("timed out waiting for the frames")
	}
}

func TestHandlerMayWakeAndCloseAnyLink(t *testing.T) {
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

func TestEndedLinkIsSafeToUse(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	startInOrder(t, nodes...)
	l := nodes[0].link("b")
	reason := errors.New("enough")
	l.Close(reason)
	l.Close(errors.New("more than that"))
	poll.Until(t, "the link is down", func() bool { return len(nodes[0].ends("b")) > 0 })
	if got := nodes[0].ends("b")[0]; got != reason {
		t.Errorf("the link ended with %v, want the first reason", got)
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

// A node's last frame announces its stop. Without it, the peers would assume a crash.
func TestCloseWritesQueuedFrames(t *testing.T) {
	t.Parallel()
	for range 20 {
		_, nodes := clusterOf(t, "a", "b")
		a, b := nodes[0], nodes[1]
		a.links.closeGrace = patience
		arrived := make(chan struct{})
		const last = 99
		b.onFrame = func(_ *Link, frame []byte) error {
			if bytes.Equal(frame, numbered(last)) {
				close(arrived)
			}
			return nil
		}
		startInOrder(t, a, b)
		for i := range last + 1 {
			a.send("b", numbered(i))
		}
		a.links.Close()
		select {
		case <-arrived:
		case <-time.After(patience):
			t.Fatal("the last frame did not arrive")
		}
	}
}
