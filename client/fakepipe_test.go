package client_test

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// pipeBuffer is how many bytes a pipe buffers before a write blocks.
const pipeBuffer = 256 << 10

// pipe is one direction of an in-memory connection. It blocks on a sync.Cond, which lets virtual
// time advance.
type pipe struct {
	mu      sync.Mutex
	changed *sync.Cond
	chunks  []chunk
	// buffered counts the bytes in transit, and passed all bytes ever written.
	buffered, passed int
	// lastReadWritten is when the most recently read chunk was written.
	lastReadWritten time.Time
	faults          faults
	// readErr is returned after the last chunk, and writeErr by every write. Each is nil while its
	// end is open.
	readErr, writeErr           error
	readDeadline, writeDeadline deadline
	readClosed                  bool
	// reset resets the whole connection. It is called without mu.
	reset func()
}

// faults are the faults of a pipe. The zero value has none.
type faults struct {
	// drop discards all writes, and also the close.
	drop bool
	// resetAt resets the connection in place of the byte with this number, counted from 1.
	resetAt int
	// delay is the latency of the pipe.
	delay time.Duration
	// maxRead limits how many bytes one read returns.
	maxRead int
}

// chunk is the data of one write.
type chunk struct {
	written, arrives time.Time
	bytes            []byte
}

type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func newPipe(reset func()) *pipe {
	p := &pipe{reset: reset}
	p.changed = sync.NewCond(&p.mu)
	return p
}

// wake wakes all blocked readers and writers.
func (p *pipe) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changed.Broadcast()
}

func (p *pipe) setDeadline(d *deadline, at time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
	}
	d.at = at
	if !at.IsZero() {
		d.timer = time.AfterFunc(time.Until(at), p.wake)
	}
	p.changed.Broadcast()
	return nil
}

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.readClosed:
			return 0, net.ErrClosed
		case p.readDeadline.passed():
			return 0, os.ErrDeadlineExceeded
		case len(p.chunks) > 0 && !p.chunks[0].arrives.After(time.Now()):
			return p.take(b), nil
		case len(p.chunks) == 0 && p.readErr != nil:
			return 0, p.readErr
		}
		p.changed.Wait()
	}
}

// take moves bytes from the first chunk to b.
func (p *pipe) take(b []byte) int {
	if limit := p.faults.maxRead; limit > 0 && len(b) > limit {
		b = b[:limit]
	}
	first := &p.chunks[0]
	n := copy(b, first.bytes)
	p.lastReadWritten = first.written
	first.bytes = first.bytes[n:]
	p.buffered -= n
	if len(first.bytes) == 0 {
		p.chunks = p.chunks[1:]
	}
	p.changed.Broadcast()
	return n
}

func (p *pipe) write(b []byte) (int, error) {
	reset, err := p.put(b)
	if reset {
		p.reset()
	}
	if err != nil {
		return 0, err
	}
	return len(b), nil
}

// put waits for buffer space and queues b. As with TCP, the write that hits a reset still succeeds.
func (p *pipe) put(b []byte) (reset bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.writeErr != nil:
			return false, p.writeErr
		case p.writeDeadline.passed():
			return false, os.ErrDeadlineExceeded
		case p.faults.drop:
			return false, nil
		case p.buffered < pipeBuffer:
			return p.enqueue(b), nil
		}
		p.changed.Wait()
	}
}

// enqueue queues the bytes before faults.resetAt and reports whether it was reached.
func (p *pipe) enqueue(b []byte) (reset bool) {
	if at := p.faults.resetAt; at > 0 && p.passed+len(b) >= at {
		reset = true
		b = b[:max(0, at-1-p.passed)]
	}
	p.passed += len(b)
	p.buffered += len(b)
	if len(b) > 0 {
		now := time.Now()
		p.chunks = append(p.chunks, chunk{now, now.Add(p.faults.delay), append([]byte(nil), b...)})
	}
	if p.faults.delay > 0 {
		time.AfterFunc(p.faults.delay, p.wake)
	}
	p.changed.Broadcast()
	return reset
}

// closeWrite closes the writing end. The reader gets the bytes in transit, then readErr.
func (p *pipe) closeWrite(readErr, writeErr error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.writeErr == nil {
		p.writeErr = writeErr
	}
	if p.readErr == nil && !p.faults.drop {
		p.readErr = readErr
	}
	p.changed.Broadcast()
}

// closeRead closes the reading end.
func (p *pipe) closeRead() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readClosed = true
	p.chunks, p.buffered = nil, 0
	if p.writeErr == nil && !p.faults.drop {
		p.writeErr = syscall.EPIPE
	}
	p.changed.Broadcast()
}

// blackhole discards the bytes in transit and all future writes.
func (p *pipe) blackhole() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults.drop = true
	p.chunks, p.buffered = nil, 0
	p.changed.Broadcast()
}

// lastWritten returns when the most recently read chunk was written.
func (p *pipe) lastWritten() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastReadWritten
}

// setDelay sets the latency of future writes.
func (p *pipe) setDelay(delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults.delay = delay
}

// fakeLink is an in-memory connection. The pipe up leads from the client to the server.
type fakeLink struct {
	addr string
	// index counts the connections of the network from 0.
	index          int
	up, down       *pipe
	client, server *endpoint
}

func newFakeLink(addr string, index int) *fakeLink {
	l := &fakeLink{addr: addr, index: index}
	l.up, l.down = newPipe(l.reset), newPipe(l.reset)
	l.client = &endpoint{in: l.down, out: l.up, closed: make(chan struct{})}
	l.server = &endpoint{in: l.up, out: l.down, closed: make(chan struct{})}
	return l
}

// reset breaks the connection so that both ends notice.
func (l *fakeLink) reset() {
	l.up.closeWrite(syscall.ECONNRESET, syscall.ECONNRESET)
	l.down.closeWrite(syscall.ECONNRESET, syscall.ECONNRESET)
}

// blackhole breaks the connection so that neither end notices.
func (l *fakeLink) blackhole() {
	l.up.blackhole()
	l.down.blackhole()
}

// endpoint is the net.Conn at one end of a fakeLink.
type endpoint struct {
	in, out *pipe
	once    sync.Once
	closed  chan struct{}
	// closedAt is set before closed is closed.
	closedAt time.Time
}

func (e *endpoint) Read(b []byte) (int, error)  { return e.in.read(b) }
func (e *endpoint) Write(b []byte) (int, error) { return e.out.write(b) }

func (e *endpoint) Close() error {
	e.once.Do(func() {
		e.closedAt = time.Now()
		close(e.closed)
	})
	e.out.closeWrite(io.EOF, net.ErrClosed)
	e.in.closeRead()
	return nil
}

func (e *endpoint) isClosed() bool {
	select {
	case <-e.closed:
		return true
	default:
		return false
	}
}

// closedBefore reports whether the endpoint was closed before t.
func (e *endpoint) closedBefore(t time.Time) bool { return e.isClosed() && e.closedAt.Before(t) }

func (e *endpoint) LocalAddr() net.Addr  { return &net.UnixAddr{Name: "memory"} }
func (e *endpoint) RemoteAddr() net.Addr { return &net.UnixAddr{Name: "memory"} }

func (e *endpoint) SetReadDeadline(t time.Time) error { return e.in.setDeadline(&e.in.readDeadline, t) }
func (e *endpoint) SetWriteDeadline(t time.Time) error {
	return e.out.setDeadline(&e.out.writeDeadline, t)
}

func (e *endpoint) SetDeadline(t time.Time) error {
	_ = e.SetReadDeadline(t)
	return e.SetWriteDeadline(t)
}
