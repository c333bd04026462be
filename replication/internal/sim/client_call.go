package sim

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// outcome is how a call ended.
type outcome uint8

const (
	outcomeDone outcome = iota + 1
	outcomeTimedOut
	outcomeRejected
	// outcomeUnknown means that an unnamed client lost its connection before the reply.
	outcomeUnknown
	outcomeCancelled
)

// call is a request that awaits its outcome. It may be sent several times.
type call struct {
	c      *client
	op     wire.Op
	key    int
	tag    uint64
	token  uint64
	target uint64
	lease  time.Duration
	limit  lockcore.Limit
	// deadline is when an acquire's wait ends, or 0 for a try. It is ignored if forever is set.
	deadline time.Duration
	forever  bool

	began  time.Duration
	sentAt time.Duration
	// sock is the connection that carried the request, or nil if it has yet to be sent.
	sock *socket
	// buffered reports whether the node was not deciding when the request arrived.
	buffered bool
	finished bool
	done     func(o outcome, r *wire.Reply)
}

// start sends a call, connecting first if necessary.
func (c *client) start(k *call) *call {
	k.c, k.began = c, c.mono()
	if c.tagged {
		c.lastTag++
		k.tag = c.lastTag
	}
	c.calls = append(c.calls, k)
	if s := c.sock; s != nil && s.usable {
		c.send(k)
	} else {
		c.connect()
	}
	return k
}

func (k *call) remainingWait() time.Duration {
	if k.forever {
		return wire.Forever
	}
	return max(0, k.deadline-k.c.mono())
}

func (k *call) append(out []byte) []byte {
	r := wire.Request{Op: k.op, Tag: k.tag, Token: k.token, Lease: k.lease, Target: k.target, Key: []byte(keyNames[k.key])}
	if k.op == wire.OpAcquire {
		r.Wait, r.Limit = k.remainingWait(), uint32(k.limit)
	}
	return wire.AppendRequest(out, &r)
}

// send sends a call on the current connection.
func (c *client) send(k *call) {
	k.sock, k.sentAt = c.sock, c.mono()
	k.buffered = false
	if q := c.w.quorum; q != nil {
		q.replies.requested(k, c.w.now)
	}
	out := k.append(nil)
	if c.w.tracing {
		c.w.tracef("%s > %s: %s", c.name, c.sock.host.name, out[:len(out)-1])
	}
	c.sock.send(out)
}

// sendAll sends the calls that have not been sent on the current connection.
func (c *client) sendAll() {
	for _, k := range slices.Clone(c.calls) {
		if k.sock == nil && c.sock != nil {
			c.send(k)
		}
	}
}

func (k *call) finish(o outcome, r *wire.Reply) {
	if k.finished {
		return
	}
	k.finished = true
	c := k.c
	c.calls = slices.DeleteFunc(c.calls, func(other *call) bool { return other == k })
	if k.done != nil {
		k.done(o, r)
	}
}

// callFor returns the call that a reply answers, or nil.
func (c *client) callFor(s *socket, r *wire.Reply) *call {
	op := r.Op
	switch r.Kind {
	case wire.KindGranted, wire.KindTimeout:
		op = wire.OpAcquire
	case wire.KindReleased, wire.KindKept, wire.KindCancelled, wire.KindQueried:
		op = wire.Op(r.Kind)
	}
	for _, k := range c.calls {
		if k.op == op && k.tag == r.Tag && (k.sock == s || s == c.extra) && keyNames[k.key] == string(r.Key) {
			return k
		}
	}
	return nil
}

// noteBuffered implements endpoint.
func (c *client) noteBuffered(s *socket) {
	for _, k := range c.calls {
		if k.sock == s {
			k.buffered = true
		}
	}
}

// handleAnswer finishes or retries the call that a reply answers.
func (c *client) handleAnswer(s *socket, r *wire.Reply) {
	s.resent = slices.DeleteFunc(s.resent, func(tag uint64) bool { return tag == r.Tag })
	k := c.callFor(s, r)
	if k == nil {
		c.releaseStrayGrant(s, r)
		return
	}
	c.w.countBufferedOutcome(k, r)
	switch {
	case r.Kind == wire.KindMoved:
		if s == c.sock {
			k.sock = nil
			c.switchTo(string(r.Addr))
		}
	case r.Kind == wire.KindError && (r.Code == wire.CodeNotReady || r.Code == wire.CodeNeedHello):
		if s == c.sock {
			k.sock = nil
			c.retry()
		}
	case r.Kind == wire.KindError:
		k.finish(outcomeRejected, r)
	case r.Kind == wire.KindTimeout:
		k.finish(outcomeTimedOut, r)
	default:
		k.finish(outcomeDone, r)
	}
}

// retry sends the pending calls again, to the same node or to the next.
func (c *client) retry() {
	if c.w.chance(0.5) {
		c.tryNextNode()
		return
	}
	c.newTimer(c.w.between(10*time.Millisecond, 100*time.Millisecond), func() {
		if s := c.sock; s != nil && s.usable {
			c.sendAll()
		} else if !c.exited && len(c.calls) > 0 {
			c.connect()
		}
	})
}

// releaseStrayGrant handles a reply that matches no call. If it grants a lock that the client does
// not already hold, the client releases it.
func (c *client) releaseStrayGrant(s *socket, r *wire.Reply) {
	if r.Kind != wire.KindGranted {
		return
	}
	key := c.w.keyIndex(r.Key)
	for _, l := range c.locks {
		if l.key == key && l.token == r.Token && !l.lost {
			return
		}
	}
	c.w.tracef("%s releases an unexpected grant", c.name)
	c.start(&call{op: wire.OpRelease, key: key, token: r.Token})
}

// countBufferedOutcome counts the outcome of a request that reached a node that was not deciding.
func (w *world) countBufferedOutcome(k *call, r *wire.Reply) {
	if !k.buffered {
		return
	}
	k.buffered = false
	switch {
	case r.Kind == wire.KindTimeout:
		w.count(sometimesBufferedTimedOut)
	case r.Kind == wire.KindMoved:
		w.count(sometimesBufferedRedirected)
	case r.Kind == wire.KindError && r.Code == wire.CodeNotReady:
		w.count(sometimesBufferedNotReady)
	default:
		w.count(sometimesBufferedProcessed)
	}
}

// onDone sets the function to run when the call finishes.
func (k *call) onDone(f func(k *call, o outcome, r *wire.Reply)) *call {
	k.done = func(o outcome, r *wire.Reply) { f(k, o, r) }
	return k
}
