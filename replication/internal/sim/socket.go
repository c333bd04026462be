package sim

import (
	"bytes"
	"net"
	"time"

	"github.com/caddylock/caddylock/replication/internal/session"
)

// socket models both ends of a client's connection to a node. The node uses it as a net.Conn.
type socket struct {
	net.Conn
	w      *world
	client endpoint
	host   *host
	proc   *process
	conn   *session.Conn
	// input holds the bytes that the node is reading.
	input bytes.Reader
	// number is the connection number in the hello, or 0 for an unnamed client.
	number   uint64
	toNode   *pipe
	toClient *pipe

	// arrived and handled count the handler's steps. The current one began at handlingSince.
	arrived, handled int
	handlingSince    time.Duration

	// closing is set once the node ignores further input, and closed once its end is closed.
	closing, closed bool
	// endedAt is when the node finished cleaning up the connection, or 0.
	endedAt time.Duration
	// clientClosed is set once the client has stopped using the connection.
	clientClosed bool
	// unanswered lists the decisions of a quorum run whose replies the node has not written.
	unanswered []unanswered

	// The remaining fields belong to the client.
	helloDone bool
	usable    bool
	partial   []byte
	// lastRequest is the last line sent, without its newline.
	lastRequest  []byte
	lastReceived time.Duration
	lastPing     time.Duration
	// resent holds the tags of unanswered acquires that were resent on this connection.
	resent []uint64
}

// endpoint is the client end of a socket: a random client or a story's caller.
type endpoint interface {
	// computer returns the machine that the client runs on.
	computer() *machine
	// Each dial ends with a call of either connected or dialFailed.
	connected(s *socket)
	dialFailed(s *socket)
	receive(s *socket, data []byte)
	// disconnected is called when the node closes the connection or it breaks.
	disconnected(s *socket)
	// noteBuffered is called when input reaches a node that is not deciding.
	noteBuffered(s *socket)
}

// dialNode starts to connect a client to a host. It reports the result to the endpoint later.
func (w *world) dialNode(by endpoint, h *host) *socket {
	c := by.computer()
	s := &socket{w: w, client: by, host: h}
	s.toNode, s.toClient = w.newPipe(c, &h.machine, false), w.newPipe(&h.machine, c, false)
	deadline := c.newTimer(dialTimeout, func() { by.dialFailed(s) })
	if w.partitioned(c, &h.machine) {
		return s
	}
	w.after(w.delay(c, &h.machine), func() {
		if w.partitioned(c, &h.machine) {
			return
		}
		answer := by.dialFailed
		if p := h.proc; p != nil && !p.stopping {
			s.proc = p
			p.sockets = append(p.sockets, s)
			s.toNode.inbox.queue = append(s.toNode.inbox.queue, s.open)
			h.do(task{inbox: &s.toNode.inbox})
			answer = by.connected
		}
		w.after(w.delay(&h.machine, c), func() {
			c.do(task{run: func() {
				if deadline.Stop() {
					answer(s)
				}
			}})
		})
	})
	return s
}

// dialTimeout is how long a client waits for a connection.
const dialTimeout = 700 * time.Millisecond

// open hands the connection to the node.
func (s *socket) open() {
	p := s.proc
	if p.dead || s.closed {
		return
	}
	p.call(func() {
		conn, err := p.node.Open(s.nodeEnd())
		if err != nil {
			s.w.tracef("%s rejects a connection from %s: %v", p.host.name, s.client.computer().name, err)
			s.closeNodeEnd()
			return
		}
		s.conn = conn
	})
}

func (s *socket) nodeEnd() net.Conn {
	if s.w.net.socketRoom > 0 {
		return nonblockingSocket{s}
	}
	return s
}

// nonblockingSocket lets the node write replies without starting a goroutine, as a real socket does.
type nonblockingSocket struct{ *socket }

func (s nonblockingSocket) TryWrite(b []byte) int {
	n, _ := s.Write(b[:min(len(b), s.w.net.socketRoom)]) // The next Write reports any error.
	return n
}

// send sends the client's bytes, sometimes split into several packets.
func (s *socket) send(data []byte) {
	if lines := bytes.Split(data, []byte("\n")); len(lines) > 1 {
		s.lastRequest = lines[len(lines)-2]
	}
	for len(data) > 0 {
		n := len(data)
		if n > 2 && s.w.chance(0.1) {
			n = 1 + s.w.rand.IntN(n-1)
		}
		part := bytes.Clone(data[:n])
		data = data[n:]
		s.toNode.put(len(part), func() { s.feed(part) })
	}
}

// handle runs f as a step of the connection's handler, unless the node has closed the connection by then.
// The step waits for the earlier ones, which may be blocked on the disk.
func (s *socket) handle(f func()) {
	p := s.proc
	if p == nil || s.closed {
		return
	}

	p.call(func() {
		turn := s.arrived
		s.arrived++
		p.await(func() bool { return s.handled == turn })

		s.handlingSince = s.w.now
		if !s.closed && !p.dead {
			f()
		}
		s.handled++
	})
}

// feed delivers the client's bytes to the node.
func (s *socket) feed(data []byte) {
	if s.conn == nil {
		return
	}

	s.handle(func() {
		s.w.mix(uint64(len(data)), uint64(s.client.computer().index))
		if !s.proc.serving {
			s.client.noteBuffered(s)
		}

		s.proc.reading = s
		open := true
		for s.input.Reset(data); open && s.input.Len() > 0; {
			open = s.conn.Step()
		}
		s.proc.reading = nil

		if !open {
			s.cleanUp()
		}
	})
}

// finish lets the node clean up the connection, and closes the node's end.
func (s *socket) finish() { s.handle(s.cleanUp) }

func (s *socket) cleanUp() {
	s.closed = true
	if s.conn != nil {
		s.conn.Close()
		s.endedAt = s.w.now
	}
	s.closeNodeEnd()
}

// closeNodeEnd closes the node's end and sends the client an EOF.
func (s *socket) closeNodeEnd() {
	s.closed, s.closing = true, true
	s.toClient.put(0, func() { s.client.disconnected(s) })
}

// closeClientEnd closes the client's end. Unless silently is set, the node receives an EOF.
func (s *socket) closeClientEnd(silently bool) {
	if s.clientClosed {
		return
	}
	s.clientClosed = true
	s.toClient.kill()
	if silently {
		s.toNode.kill()
		return
	}
	if c, ok := s.client.(*client); ok && c.tagged && len(s.lastRequest) > 0 && s.w.chance(0.3) {
		// Simulate a close in the middle of a write: the node gets a truncated request.
		part := s.lastRequest[:1+s.w.rand.IntN(len(s.lastRequest))]
		s.toNode.put(len(part), func() { s.feed(part) })
	}
	s.toNode.put(0, s.feedEOF)
}

// feedEOF delivers the client's EOF to the node.
func (s *socket) feedEOF() {
	if s.conn != nil {
		s.handle(func() { s.conn.Step() })
	}
	s.finish()
}

// reset breaks the connection. In each direction, the bytes in flight may be lost.
func (s *socket) reset() {
	if s.clientClosed || s.closed {
		return
	}
	if s.w.chance(0.5) {
		s.toNode.dropInFlight()
	}
	if s.w.chance(0.5) {
		s.toClient.dropInFlight()
	}
	s.toNode.put(0, s.finish)
	s.toClient.put(0, func() { s.client.disconnected(s) })
}

// nodeDied resets the connection after the node's process has ended. After a power loss, the
// connection only goes silent.
func (s *socket) nodeDied(powerLoss bool) {
	if s.closed {
		return
	}
	s.closed, s.closing = true, true
	s.toNode.kill()
	if powerLoss {
		s.toClient.dropInFlight()
		return
	}
	if s.w.chance(0.5) {
		s.toClient.dropInFlight()
	}
	s.toClient.put(0, func() { s.client.disconnected(s) })
}

// Read implements net.Conn. The node reads without input only when the client has closed.
func (s *socket) Read(b []byte) (int, error) { return s.input.Read(b) }

// Write implements net.Conn. It sends the node's replies to the client.
func (s *socket) Write(b []byte) (int, error) {
	if s.closed && s.conn == nil {
		return 0, net.ErrClosed
	}
	if s.proc.muted {
		return len(b), nil
	}
	if s.w.quorum != nil {
		s.w.checkWritten(s, b)
	}
	data := bytes.Clone(b)
	s.toClient.put(len(data), func() { s.client.receive(s, data) })
	return len(b), nil
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.interrupt()
	return nil
}

// interrupt ends the connection shortly, as a failed read would.
func (s *socket) interrupt() {
	if s.closing {
		return
	}
	s.closing = true
	s.host.soon(s.finish)
}

// SetDeadline implements net.Conn. A deadline in the past makes the next read fail.
func (s *socket) SetDeadline(t time.Time) error {
	if p := s.proc; p.closing != nil && longPast(t) {
		p.closing <- struct{}{}
		return nil
	}
	return s.SetReadDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (s *socket) SetReadDeadline(t time.Time) error {
	if longPast(t) && s.proc.closing == nil {
		s.interrupt()
	}
	return nil
}

// longPast reports whether t is a deadline that has passed on any clock, real or virtual.
func longPast(t time.Time) bool { return !t.IsZero() && t.Before(time.Unix(1000, 0)) }

// SetWriteDeadline implements net.Conn.
func (s *socket) SetWriteDeadline(time.Time) error { return nil }

// RemoteAddr implements net.Conn.
func (s *socket) RemoteAddr() net.Addr { return address(s.client.computer().name) }

// LocalAddr implements net.Conn.
func (s *socket) LocalAddr() net.Addr { return address(s.host.addr) }

type address string

func (address) Network() string  { return "sim" }
func (a address) String() string { return string(a) }
