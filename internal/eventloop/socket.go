package eventloop

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Socket reads and writes a connection in the same way on every platform. It uses an event loop
// after a successful Attach, and the caller's goroutine otherwise.
//
// One goroutine, the reader, calls Attach, Serve, Receive and Read. One goroutine at a time may
// write. The other methods may be called at any time, and none of them but CloseWrite blocks.
type Socket struct {
	// mu lets other goroutines use conn while the reader may replace it.
	mu    sync.Mutex
	conn  net.Conn
	state socketState

	// polled is conn once an event loop has it.
	polled      Conn
	triedAttach bool

	// tryWrite serves TryWrite without an event loop.
	tryWrite    func(p []byte) int
	canTryWrite atomic.Bool
}

// socketState is how far a Socket has shut down. It never goes back.
type socketState uint8

const (
	usable socketState = iota
	readsInterrupted
	interrupted
	released
)

// expired is a deadline that has passed.
var expired = time.Unix(1, 0)

// NewSocket wraps a connection. The caller still has to close it, after Release. A simulated connection
// can bring its own [Socket.TryWrite].
func NewSocket(conn net.Conn) *Socket {
	s := &Socket{conn: conn, tryWrite: newTryWrite(conn)}
	if own, ok := conn.(interface{ TryWrite(p []byte) int }); ok {
		s.tryWrite = own.TryWrite
	}
	s.canTryWrite.Store(s.tryWrite != nil)
	return s
}

// ShouldAttach reports whether Attach has not been tried yet and may be now. Bytes that the
// connection has read ahead, as layer4's matchers do, have to be read first.
func (s *Socket) ShouldAttach() bool {
	if s.triedAttach {
		return false
	}
	ahead, ok := s.conn.(interface{ Buffered() int })
	return !ok || ahead.Buffered() == 0
}

// Attach moves the connection into an event loop, if the platform and the connection allow that.
// No write may be under way.
func (s *Socket) Attach() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.triedAttach = true
	s.polled = Move(s.conn)
	if s.polled == nil {
		return
	}
	s.conn, s.tryWrite = s.polled, nil
	s.canTryWrite.Store(true)
	s.applyInterrupt(s.state) // Deadlines do not move with the connection.
}

// Prioritize makes the event loop, if there is one, serve this socket before the others. The
// reader calls it after Attach.
func (s *Socket) Prioritize() {
	if s.polled != nil {
		s.polled.Prioritize()
	}
}

// Serve calls read, which calls Receive once and must not block otherwise. Call Serve in a loop,
// and write pending output between the calls.
//
// An event loop calls read whenever there is input, until read returns false or reads are
// interrupted. In the second case Serve may return without a call of read. Without an event loop,
// Serve returns after one call of read.
func (s *Socket) Serve(read func() (more bool)) {
	if s.polled == nil {
		read()
	} else {
		s.polled.Serve(read)
	}
}

// Attached reports whether an event loop has the socket. Only the reader may call it.
func (s *Socket) Attached() bool { return s.polled != nil }

// Defer flushes an output, for any socket, after the loop's other ready sockets have had their turn.
// Only the callback of Serve may call it, and only for an attached socket.
func (s *Socket) Defer(o Output) { s.polled.Defer(o) }

// Offer is [Conn.Offer]. Without an event loop it returns false.
//
// It suits a write to a quick disk. Another goroutine would have to be woken for that. And while two
// threads wait in the kernel, the runtime's monitor looks at them every 20 µs.
func (s *Socket) Offer(errand func(), expected time.Duration) (taken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.polled != nil && s.polled.Offer(errand, expected)
}

// Receive reads on behalf of Serve. It blocks only without an event loop, and may return 0 bytes
// without an error.
func (s *Socket) Receive(p []byte) (int, error) {
	if s.polled == nil {
		return s.conn.Read(p)
	}
	return s.polled.TryRead(p)
}

// Read is a blocking read outside of Serve.
func (s *Socket) Read(p []byte) (int, error) { return s.conn.Read(p) }

// Write blocks until all of p is written.
func (s *Socket) Write(p []byte) (int, error) { return s.conn.Write(p) }

// CanTryWrite reports whether the socket can write without blocking. Once true, it stays true.
func (s *Socket) CanTryWrite() bool { return s.canTryWrite.Load() }

// TryWrite writes as much as the system takes at once, and returns the number of bytes. The next
// write must begin with the rest, and reports any error. CanTryWrite must be true.
func (s *Socket) TryWrite(p []byte) int {
	if s.polled == nil {
		return s.tryWrite(p)
	}
	return s.polled.TryWrite(p)
}

// CloseWrite shuts down the writing side. It must not overlap with a write.
func (s *Socket) CloseWrite() error {
	if half, ok := s.conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Addrs returns the addresses of both ends.
func (s *Socket) Addrs() (local, remote net.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn.LocalAddr(), s.conn.RemoteAddr()
}

// SinceAck returns how long ago the other machine last acknowledged data or a keepalive probe. That is known
// only for TCP on Linux, and for a simulated connection that has its own SinceAck.
func (s *Socket) SinceAck() (age time.Duration, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == released {
		return 0, false
	}
	if own, ok := s.conn.(interface{ SinceAck() time.Duration }); ok {
		return own.SinceAck(), true
	}
	return sinceAck(s.conn)
}

// SetDeadline bounds reads and writes. It does not undo Interrupt.
func (s *Socket) SetDeadline(t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state < interrupted {
		_ = s.conn.SetDeadline(t)
	}
}

// SetWriteDeadline bounds writes. It does not undo Interrupt.
func (s *Socket) SetWriteDeadline(t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state < interrupted {
		_ = s.conn.SetWriteDeadline(t)
	}
}

// InterruptReads makes reads fail until the next SetDeadline.
func (s *Socket) InterruptReads() { s.interrupt(readsInterrupted) }

// Interrupt makes all reads and writes fail permanently.
func (s *Socket) Interrupt() { s.interrupt(interrupted) }

func (s *Socket) interrupt(to socketState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != released {
		s.state = max(s.state, to)
		s.applyInterrupt(to)
	}
}

func (s *Socket) applyInterrupt(state socketState) {
	switch state {
	case readsInterrupted:
		_ = s.conn.SetReadDeadline(expired)
	case interrupted:
		_ = s.conn.SetDeadline(expired)
	}
}

// Release ends the use of the connection. No read or write may be under way or follow.
func (s *Socket) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = released
	if s.polled != nil {
		_ = s.polled.Close() // The event loop has its own descriptor.
	}
}
