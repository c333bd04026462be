package session

import (
	"io"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// connState is the stage of a connection's life.
type connState uint32

const (
	// open reads and applies requests.
	open connState = iota
	// draining reads nothing more, but applies the requests that it has.
	draining
	// closing applies its buffered requests except acquires, because the client may be dead.
	closing
	// closed applies nothing. Its last replies may still be written.
	closed
)

const (
	// lingerTime and lingerBytes bound the reading after the last reply. Closing a socket with
	// unread input resets it, and the reset can destroy replies that the client has not read.
	lingerTime  = 500 * time.Millisecond
	lingerBytes = 4 << 20
	// lastWriteTimeout bounds the writing of the last replies.
	lastWriteTimeout = time.Second
)

func (c *Conn) reached(state connState) bool { return connState(c.state.Load()) >= state }

// advance moves the connection to a state, unless it is there or further already.
func (c *Conn) advance(to connState) {
	for from := c.state.Load(); connState(from) < to && !c.state.CompareAndSwap(from, uint32(to)); {
		from = c.state.Load()
	}
}

// drain makes the handler stop reading, write its replies and close.
func (c *Conn) drain() {
	c.advance(draining)
	c.socket.InterruptReads()
	c.Wake()
}

// Abort makes the handler close without writing more. It never blocks.
func (c *Conn) Abort() {
	c.aborted.Store(true)
	c.advance(draining)
	c.socket.Interrupt()
	c.Wake()
}

// fence ensures that the connection is granted nothing from now on, even if its handler is busy.
func (c *Conn) fence(now lockcore.Instant) {
	c.advance(closed)
	c.server.Shards.Disconnect(now, c)
}

// Close finishes the connection after its last read. The socket is not used afterwards.
func (c *Conn) Close() {
	s := c.server
	defer s.Conns.remove(&c.entry)
	c.processLastLine()
	c.in.release()
	s.Conns.markClosing(&c.entry)
	if !s.Env.Simulated {
		c.finishBuffered()
	}
	now := s.Env.Now()
	c.advance(closed)
	c.requestMu.Lock()
	c.setBuffered(nil)
	c.buffer.alarm.Stop()
	c.dropList()
	everQueued := c.everQueued
	c.requestMu.Unlock()
	if everQueued {
		s.Shards.Disconnect(now, c)
	}
	if c.client != nil {
		s.clients.close(c.client, c.number, now)
	}
	c.writeLastReplies()
	c.Abort()
	c.out.Close()
	c.socket.Release()
}

// finishBuffered waits until the buffered requests are applied, because a client may close right
// after sending a release. A dead client closes too, so its acquires end at once.
func (c *Conn) finishBuffered() {
	c.advance(closing)
	c.requestMu.Lock()
	c.setBuffered(slices.DeleteFunc(c.buffer.requests, func(b bufferedRequest) bool {
		if b.op == wire.OpAcquire {
			c.refuse(b.request(), wire.CodeNotReady)
		}
		return b.op == wire.OpAcquire
	}))
	mustDequeue := c.everQueued && len(c.buffer.requests) > 0
	c.requestMu.Unlock()
	if mustDequeue {
		c.server.Shards.Disconnect(c.server.Env.Now(), c)
	}
	_ = c.out.Flush()
	c.waitWhile(func() bool { return !c.reached(closed) && c.bufferedBytes() > 0 })
}

// writeLastReplies also waits for the replies that need an acknowledgement. That wait ends, because
// a stalled standby is disconnected.
func (c *Conn) writeLastReplies() {
	flush := func() bool {
		c.socket.SetDeadline(time.Now().Add(lastWriteTimeout))
		return c.out.Flush() == nil && !c.aborted.Load()
	}
	if !flush() || c.server.Env.Simulated {
		return
	}
	c.socket.SetDeadline(time.Time{})
	c.waitWhile(func() bool { return c.out.DelayedBytes() > 0 })
	if flush() { // Another goroutine may still be writing the released replies.
		c.linger()
	}
}

// waitWhile blocks until the condition is false, the connection is aborted, or the node stops.
func (c *Conn) waitWhile(condition func() bool) {
	for !c.aborted.Load() && condition() {
		select {
		case <-c.wakeup:
		case <-c.server.Env.Context.Done():
			return
		}
	}
}

// linger ends the output and discards input until the client closes.
func (c *Conn) linger() {
	if c.socket.CloseWrite() == nil {
		c.socket.SetDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, c.socket, lingerBytes)
	}
}
