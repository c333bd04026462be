package session

import (
	"bytes"
	"io"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// inputState says what the handler does next with its inbox.
type inputState uint8

const (
	// reading needs more bytes.
	reading inputState = iota
	// awaitingAudit has complete lines that wait for space in the audit trail.
	awaitingAudit
	// atEOF means that the client closed its side in order, so no input was lost.
	atEOF
)

// caller is the kind of program at the other end.
type caller uint8

const (
	unknownCaller caller = iota
	aClient
	aPeer
)

// detectCaller reads until the first bytes show who has connected, or the input ends.
func (c *Conn) detectCaller() caller {
	for c.receive() {
		n := min(c.in.filled, len(wire.PeerPrefix))
		if string(c.in.buf[:n]) != wire.PeerPrefix[:n] {
			return aClient
		}
		if n == len(wire.PeerPrefix) {
			return aPeer
		}
	}
	return unknownCaller
}

// receive reads once into the inbox, and reports whether the input continues.
func (c *Conn) receive() bool {
	n, err := c.socket.Receive(c.in.buf[c.in.filled:])
	c.in.filled += n
	c.server.counters.bytesRead.Add(uint64(n))
	if n == 0 && err == io.EOF {
		c.input = atEOF
	}
	return n > 0 || err == nil
}

// serve is the handler's loop. It does all the waiting that an event loop must not do.
func (c *Conn) serve() {
	for more := c.flushAfter(c.processInbox()); more; {
		for !c.reached(draining) && c.backlogged() {
			<-c.wakeup
		}
		if c.input == awaitingAudit {
			more = c.flushAfter(c.awaitAudit() && c.processInbox())
			continue
		}
		if c.socket.ShouldAttach() && !c.options().NoEventLoop {
			c.out.BetweenWrites(c.socket.Attach)
		}
		more = c.Step()
	}
}

// Step reads, processes and answers requests, and reports whether the connection stays open. In an
// event loop it continues until the handler has to wait for something. Otherwise it reads once.
func (c *Conn) Step() (more bool) {
	c.step.more, c.step.inLoop = false, c.socket.Attached()
	c.socket.Serve(c.step.read)
	c.step.inLoop = false
	return c.flushAfter(c.step.more)
}

// step is the state of one call of Step. It is part of the Conn, so that a read does not allocate.
type step struct {
	// more reports whether there was a read, and the connection stays open after it.
	more bool
	// inLoop reports whether an event loop reads in place of the handler.
	inLoop bool
	// read is stepRead.
	read func() bool
}

// stepRead reads and processes once, and reports whether an event loop may continue.
func (c *Conn) stepRead() bool {
	s := &c.step
	if s.more && (c.repliesStuck() || c.backlogged()) {
		return false
	}
	before := c.in.filled
	s.more = c.receive() && (c.in.filled == before || c.processInbox())
	if s.inLoop {
		c.socket.Defer(c.out)
	}
	return s.more && c.input == reading
}

// repliesStuck tries to write the replies to earlier reads, and reports whether some have to queue
// behind a write. TLS can yield more requests in one turn than the outbox can answer.
func (c *Conn) repliesStuck() bool {
	if c.out.Size() == 0 {
		return false
	}
	c.out.TryFlush()
	return c.out.Size() > 0 && c.out.DelayedBytes() == 0
}

func (c *Conn) flushAfter(more bool) bool { return c.out.Flush() == nil && more }

// backlogged reports whether reading must pause. Replies that wait for standbys may fill only a
// quarter of the outbox, so that a slow standby does not get the client disconnected.
func (c *Conn) backlogged() bool {
	limit := maxBufferedBytes
	if !c.server.Ledger.Memory.Fits(quota.ForRequests) {
		limit = quota.SmallBuffer
	}
	return c.bufferedBytes() > limit || c.out.DelayedBytes() > c.options().MaxOutbox/4
}

// processInbox processes the complete lines, and reports whether the connection stays open.
func (c *Conn) processInbox() bool {
	c.input = reading
	n, ok := c.processBatch(c.in.bytes())
	c.in.consume(n, c.options().MaxOutbox)
	if ok && c.input == reading && c.in.filled >= wire.MaxLine {
		c.protocolError(wire.ErrLineTooLong)
		return false
	}
	return ok
}

// processBatch processes the complete lines in buf and returns their length.
func (c *Conn) processBatch(buf []byte) (n int, ok bool) {
	mono, wall := c.server.Env.Clock()
	now := lockcore.Instant(mono)
	c.lastRead.Store(int64(now))
	c.server.State.CheckWallClock(wall)
	c.requestMu.Lock()
	defer c.unlockAndSend()
	for {
		end := bytes.IndexByte(buf[n:], '\n')
		if end < 0 {
			return n, true
		}
		if c.server.auditBlocks() && c.needsAudit(wire.Op(buf[n])) && !isProbe(buf[n:n+end]) {
			c.input = awaitingAudit
			return n, true
		}
		line := buf[n : n+end]
		n += end + 1
		if len(line) >= wire.MaxLine {
			c.protocolError(wire.ErrLineTooLong)
			return n, false
		}
		if !c.dispatch(now, line) {
			return n, false
		}
	}
}

// unlockAndSend ends a batch and releases requestMu. The caller flushes the connection's own replies.
func (c *Conn) unlockAndSend() {
	recorded, other := c.endBatch()
	c.requestMu.Unlock()
	switch {
	case other != nil:
		// The key is unused until its next holder knows. If the grant waited for the end of the
		// round, handovers would be a fifth slower.
		c.server.Flush()
		other.out.TryFlush()
	case recorded && c.step.inLoop:
		c.socket.Defer((*logOutput)(c.server))
	case recorded:
		c.server.Flush()
	}
}

// processLastLine processes a final line without a newline, as "printf | nc" sends it.
//
// A process that is killed while writing can leave a truncated line too. A truncated release or
// renewal is harmless, because its token does not hold the shorter key. A truncated acquire would
// lock the wrong key. Programs that write so much use tags, so a tagged acquire needs its newline.
func (c *Conn) processLastLine() {
	line := c.in.bytes()
	if c.input != atEOF || len(line) == 0 || c.aborted.Load() {
		return
	}
	var r wire.Request
	if err := wire.ParseRequest(line, &r); err == nil && r.Op == wire.OpAcquire && r.Tag != 0 {
		c.protocolError(wire.ErrCutAcquire)
		return
	}
	c.processBatch(append(line, '\n'))
}

// auditBlocks reports whether requests must wait for the audit trail. A node that does not decide
// adds no lines, and must still redirect its clients.
func (s *Server) auditBlocks() bool { return s.Trail.Full() && s.State.Mode() == service.Deciding }

// needsAudit reports whether a request waits for a full audit trail. Pings and the first hello do
// not, because they check that the node is alive. Nor does a connection's last line.
func (c *Conn) needsAudit(op wire.Op) bool {
	return c.input != atEOF && op != wire.OpPing && (op != wire.OpHello || c.greeting != noRequestYet)
}

// awaitAudit waits until requests may be processed. It returns false if the connection ends first.
func (c *Conn) awaitAudit() bool {
	for {
		space, ending := c.server.Trail.Space(), c.reached(draining)
		if blocked := c.server.auditBlocks(); !blocked || ending {
			return !blocked
		}
		select {
		case <-space:
		case <-c.wakeup:
		}
	}
}
