package session

import (
	"bytes"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
)

const (
	// maxBufferedBytes is the size of a connection's buffer at which reading pauses.
	maxBufferedBytes = 1 << 20
	// retryDelay is the pause when a request must wait although the mode allows an answer: the
	// clock lease has ended, a partition heals, or the outbox or the audit trail is full.
	retryDelay = 10 * time.Millisecond
)

// buffer holds the requests that wait for an active node, in order.
//
// Pings are answered meanwhile.
type buffer struct {
	requests []bufferedRequest
	size     int
	charge   quota.Charge
	alarm    env.Alarm
	alarmAt  lockcore.Instant
	// unstored is set while the first request is a declaration that waits for the storage.
	unstored *unstoredJob
}

// bufferedRequest is a lock request in its encoding, which is much smaller than a [wire.Request].
type bufferedRequest struct {
	op      wire.Op
	wait    time.Duration
	line    []byte
	members []wire.Member
	arrived lockcore.Instant
}

func newBufferedRequest(now lockcore.Instant, r wire.Request) bufferedRequest {
	b := bufferedRequest{op: r.Op, wait: r.Wait, members: r.Members, arrived: now}
	r.Members = nil
	line := wire.AppendRequest(nil, &r)
	b.line = bytes.Clone(line[:len(line)-1])
	return b
}

func (b *bufferedRequest) request() *wire.Request {
	r := new(wire.Request)
	_ = wire.ParseRequest(b.line, r) // A valid request round-trips.
	r.Members = b.members
	return r
}

// size estimates the memory of the struct, its line and its members.
func (b *bufferedRequest) size() int { return 72 + len(b.line) + sizeOfMembers(b.members...) }

// waitEnd returns when the wait of an acquire ends, counted from its arrival.
func (b *bufferedRequest) waitEnd() lockcore.Instant {
	if b.op != wire.OpAcquire || b.wait == wire.Try || b.wait == wire.Forever {
		return lockcore.Never
	}
	return b.arrived.Add(b.wait)
}

// deadline returns when the request is answered even without an active node.
func (c *Conn) deadline(b *bufferedRequest) lockcore.Instant {
	return min(b.waitEnd(), b.arrived.Add(c.options().FailureTimeout))
}

// RetryBuffered processes the buffered requests of all connections. Call it after every change of
// the service state.
func (s *Server) RetryBuffered() {
	for _, c := range s.Conns.list() {
		c.retryBuffered()
	}
}

// Requeue treats the waiters from [shards.Set.Demote] as new requests.
func (s *Server) Requeue(dequeued []lockcore.Effect) {
	now := s.Env.Now()
	for i := range dequeued {
		e := &dequeued[i]
		c := e.Conn.(*Conn)
		c.requestMu.Lock()
		if !c.reached(closed) {
			c.addBuffered(now, &wire.Request{Op: wire.OpAcquire, Limit: uint32(e.Limit), Tag: e.Tag, Lease: e.Lease, Wait: e.Wait, Key: e.Key, Note: &e.Owner.Note})
		}
		c.requestMu.Unlock()
		c.retryBuffered()
	}
}

// bufferOrRefuse handles a new request that cannot be answered yet. Queries and tries wait for a
// handoff, which is short, but not for a failover.
func (c *Conn) bufferOrRefuse(now lockcore.Instant, r *wire.Request) {
	immediate := r.Op == wire.OpQuery || r.Op == wire.OpWho || r.Op == wire.OpAcquire && r.Wait == wire.Try
	if mode := c.server.State.Mode(); mode == service.Refusing || mode == service.Buffering && immediate {
		c.refuse(r, wire.CodeNotReady)
		return
	}
	c.addBuffered(now, r)
}

func (c *Conn) addBuffered(now lockcore.Instant, r *wire.Request) {
	b := newBufferedRequest(now, *r)
	c.buffer.requests = append(c.buffer.requests, b)
	c.setBufferSize(c.buffer.size + b.size())
	c.retryBy(now, c.deadline(&b))
}

// setBuffered replaces the buffered requests.
func (c *Conn) setBuffered(requests []bufferedRequest) {
	if len(requests) == 0 {
		requests = nil // Free the array.
		c.buffer.unstored = nil
	}
	c.buffer.requests = requests
	c.setBufferSize(sizeOf(requests))
}

func sizeOf(requests []bufferedRequest) (size int) {
	for i := range requests {
		size += requests[i].size()
	}
	return size
}

func (c *Conn) setBufferSize(size int) {
	c.buffer.size = size
	c.buffer.charge.Update(&c.server.Ledger.Memory, quota.ForRequests, size)
}

func (c *Conn) bufferedBytes() int {
	c.requestMu.Lock()
	defer c.requestMu.Unlock()
	return c.buffer.size
}

// retryBy ensures that retryBuffered runs at the given instant or earlier. It leaves an alarm alone that is due
// but has not fired, because setting it again would postpone it.
func (c *Conn) retryBy(now, at lockcore.Instant) {
	if b := &c.buffer; b.alarmAt == 0 || at < b.alarmAt {
		b.alarmAt = at
		c.server.Env.SetAlarm(&b.alarm, at.Until(now))
	}
}

// retryBuffered answers as many buffered requests as it can. It does not wait for the socket.
func (c *Conn) retryBuffered() {
	defer c.Wake()
	c.requestMu.Lock()
	defer c.requestMu.Unlock()
	// The alarm may have fired. A handler that read the clock before that must not rely on it.
	c.buffer.alarmAt = 0
	if len(c.buffer.requests) == 0 {
		return
	}
	switch mode := c.server.State.Mode(); {
	case c.reached(closed):
		c.setBuffered(nil)
	case mode == service.Buffering, mode == service.Frozen:
		c.expireBuffered(c.server.Env.Now())
	default:
		c.processBuffered(c.server.Env.Now())
	}
	recorded, other := c.endBatch()
	if recorded {
		c.server.Flush()
	}
	if other != nil {
		other.out.FlushAsync()
	}
	c.out.FlushAsync()
}

// processBuffered answers requests in order, until one has to wait longer.
func (c *Conn) processBuffered(now lockcore.Instant) {
	for b := &c.buffer; len(b.requests) > 0 && !c.guesses.tooMany(); b.requests = b.requests[1:] {
		if c.outboxHalfFull() || c.server.auditBlocks() || !c.tryAnswerBuffered(now, &b.requests[0]) {
			c.retryBy(now, now.Add(retryDelay))
			return
		}
		c.setBufferSize(b.size - b.requests[0].size())
	}
	c.setBuffered(nil)
}

// tryAnswerBuffered turns an acquire whose wait has ended into a try. Only a table may answer with a
// timeout, because an earlier copy of the acquire may hold the key.
func (c *Conn) tryAnswerBuffered(now lockcore.Instant, b *bufferedRequest) bool {
	r := b.request()
	if end := b.waitEnd(); end != lockcore.Never {
		r.Wait = end.Until(now)
	}
	return c.tryAnswer(now, r)
}

// expireBuffered rejects the requests whose deadline has passed.
func (c *Conn) expireBuffered(now lockcore.Instant) {
	next, paused := lockcore.Never, false
	c.setBuffered(slices.DeleteFunc(c.buffer.requests, func(b bufferedRequest) bool {
		paused = paused || c.outboxHalfFull() // It stays set, or later requests would overtake.
		switch deadline := c.deadline(&b); {
		case paused:
			next = min(next, now.Add(retryDelay))
			return false
		case deadline > now:
			next = min(next, deadline)
			return false
		}
		c.refuse(b.request(), wire.CodeNotReady)
		return true
	}))
	if next != lockcore.Never {
		c.retryBy(now, next)
	}
}

// outboxHalfFull reports whether more replies would risk disconnecting the client.
func (c *Conn) outboxHalfFull() bool { return c.out.Size() > c.options().MaxOutbox/2 }
