package eventloop

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// message is an output that records the result of its write.
type message struct {
	socket *Socket
	there  net.Conn
	data   []byte
	sent   int
}

func (m *message) BeginWrite() (*Socket, []byte) { return m.socket, m.data }
func (m *message) EndWrite(n int)                { m.sent = n }

func newMessage(t *testing.T, data []byte, attach bool) *message {
	t.Helper()
	here, there := tcpPair(t)
	_ = there.SetDeadline(time.Now().Add(patience))
	m := &message{socket: NewSocket(here), there: there, data: data, sent: -1}
	if t.Cleanup(m.socket.Release); attach {
		m.socket.Attach()
	}
	return m
}

func (m *message) expectArrived(t *testing.T) {
	t.Helper()
	_ = m.socket.CloseWrite()
	if got, err := io.ReadAll(m.there); err != nil || !bytes.Equal(got, m.data[:m.sent]) {
		t.Errorf("%d bytes arrived with the error %v, want the %d that were reported as sent", len(got), err, m.sent)
	}
}

// withAndWithoutRing also runs the test as on a system that refuses io_uring.
func withAndWithoutRing(t *testing.T, test func(t *testing.T)) {
	t.Run("ring", func(t *testing.T) {
		r := takeRing()
		if r == nil {
			t.Skip("this system refuses io_uring")
		}
		r.giveBack()
		test(t)
	})
	t.Run("no ring", func(t *testing.T) {
		rings.Lock()
		free, refused := rings.free, rings.refused
		rings.free, rings.refused = nil, true
		rings.Unlock()
		test(t)
		rings.Lock()
		defer rings.Unlock()
		rings.free, rings.refused = append(rings.free, free...), refused
	})
}

func TestRingIsTriedAgainAfterDescriptorsRanOut(t *testing.T) {
	r := takeRing()
	if r == nil {
		t.Skip("this system refuses io_uring")
	}
	defer r.giveBack()
	for r := takeFreeRing(); r != nil; r = takeFreeRing() {
		defer r.giveBack()
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	during := takeRing()
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || during != nil {
		t.Fatalf("got the ring %v without descriptors, and the error %v", during, err)
	}
	setRetry := func(at time.Time) (before time.Time) {
		rings.Lock()
		defer rings.Unlock()
		before, rings.retryAt = rings.retryAt, at
		return before
	}
	if setRetry(time.Now().Add(time.Hour)).IsZero() || takeRing() != nil {
		t.Error("there is no pause")
	}
	setRetry(time.Now())
	if r = takeRing(); r == nil {
		t.Fatal("there is no ring after the pause")
	}
	r.giveBack()
}

func takeFreeRing() *ring {
	rings.Lock()
	none := len(rings.free) == 0
	if rings.Unlock(); none {
		return nil
	}
	return takeRing()
}

func TestFlushWritesEachOutputToItsSocket(t *testing.T) {
	withAndWithoutRing(t, func(t *testing.T) {
		var outputs []Output
		for i := range 3*maxWrites + 1 {
			outputs = append(outputs, newMessage(t, fmt.Appendf(nil, "message %d", i), i%5 != 0))
		}
		Flush(outputs...)
		for _, o := range outputs {
			m := o.(*message)
			if m.sent != len(m.data) {
				t.Fatalf("%d bytes of %q were sent", m.sent, m.data)
			}
			m.expectArrived(t)
		}
	})
}

func TestFlushReportsFullAndInterruptedSockets(t *testing.T) {
	withAndWithoutRing(t, func(t *testing.T) {
		large := bytes.Repeat([]byte("0123456789abcde"), 1<<20)
		full, interrupted, fine := newMessage(t, large, true), newMessage(t, []byte("x"), true), newMessage(t, []byte("x"), true)
		interrupted.socket.Interrupt()
		sent := 0
		for ; full.sent != 0; sent += full.sent {
			full.data = large[sent:]
			if Flush(full, interrupted, fine); interrupted.sent != 0 || fine.sent != 1 {
				t.Fatalf("the interrupted socket sent %d bytes and the other one %d, want 0 and 1", interrupted.sent, fine.sent)
			}
		}
		full.data, full.sent = large, sent
		full.expectArrived(t)
		interrupted.expectArrived(t)
	})
}

func TestBegunWriteDoesNotWaitForSlowOutput(t *testing.T) {
	t.Parallel()
	here, there := movedPair(t)
	m, arrived := newMessage(t, []byte("x"), true), make(chan struct{})
	defer close(arrived)
	_, _ = io.WriteString(there, "x")
	here.Serve(func() (more bool) {
		here.Defer(m)
		here.Defer(Call(func() { <-arrived }))
		return false
	})
	if _, err := m.there.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
}

// The test moves the socket back and forth while it echoes.
func TestMovingSocketLosesNoTurnAndNoOutput(t *testing.T) {
	t.Parallel()
	here, there := movedPair(t)
	_ = there.SetDeadline(time.Now().Add(patience))
	other, err := startLoop(&loops, 0)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer here.Close()
	var inside atomic.Bool
	running.Go(func() {
		here.Serve(func() (more bool) {
			if inside.Swap(true) {
				t.Error("two callbacks overlap")
			}
			defer inside.Store(false)
			buf := make([]byte, 1)
			n, err := here.TryRead(buf)
			if buf[0]%3 == 0 {
				here.(*fdConn).moveTo(other)
			}
			here.Defer(Call(func() { here.TryWrite(buf[:n]) }))
			return err == nil
		})
	})
	for i := range 2000 {
		got := []byte{byte(i)}
		_, _ = there.Write(got)
		here.(*fdConn).moveTo([]*loop{other, loops.first.Load()}[i%2])
		if _, err := there.Read(got); err != nil || got[0] != byte(i) {
			t.Fatalf("echo %d is %v with the error %v", i, got, err)
		}
	}
}
