package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// client is a randomized program that uses locks. It runs on its own machine, follows the protocol
// and talks to one node at a time.
type client struct {
	machine
	// id is the client ID, or empty for an unnamed client.
	id string
	// tagged reports whether the client tags its requests. A named client always does.
	tagged         bool
	lastConnNumber uint64
	lastTag        uint64

	// sock is the current connection, which may still be dialing. extra is a second connection on
	// which the client has resent its acquires.
	sock, extra *socket
	// target is the index of the host to dial next.
	target     int
	backingOff bool
	// givenUp holds the numbers of recently abandoned connections.
	givenUp []uint64
	// generation is the greatest generation that an active node has announced, and generationAt is
	// when the client last saw it.
	generation   uint64
	generationAt time.Duration

	calls []*call
	locks []*lock
	// leftToExpire holds the tokens of locks that the client deliberately did not release.
	leftToExpire []uint64
	// unanswered holds the tags of acquires that were resent on an extra connection, which then
	// closed before the reply.
	unanswered []uint64

	exited bool
	// jobs is the number of jobs in progress.
	jobs int
}

// generationMemory is how long a client ignores older generations after seeing a newer one.
const generationMemory = 15 * time.Second

func (w *world) newClient(index int) *client {
	w.clientsStarted++
	c := &client{machine: machine{w: w, index: len(w.hosts) + index, rate: 1}}
	c.name = fmt.Sprintf("client%d.%d", index, w.clientsStarted)
	if w.plan.clientDrift {
		c.rate = 0.9 + 0.2*w.rand.Float64()
	}
	switch roll := w.rand.Float64(); {
	case roll < 0.75:
		c.id, c.tagged = fmt.Sprintf("client-%02d-%06d", index, w.clientsStarted), true
	case roll < 0.9:
		c.tagged = true
	}
	c.target = w.rand.IntN(len(w.hosts))
	c.keepAlive()
	c.scheduleJob()
	return c
}

func (c *client) named() bool { return c.id != "" }

// connect dials a node, unless the client has a connection or is backing off.
func (c *client) connect() {
	if c.exited || c.sock != nil || c.backingOff {
		return
	}
	h := c.w.hosts[c.target%len(c.w.hosts)]
	c.sock = c.w.dialNode(c, h)
	if c.named() {
		c.lastConnNumber++
		c.sock.number = c.lastConnNumber
	}
}

// backOff delays the next dial by a random time up to limit.
func (c *client) backOff(limit time.Duration) {
	if c.backingOff || c.exited {
		return
	}
	c.backingOff = true
	c.newTimer(c.w.between(5*time.Millisecond, limit), func() {
		c.backingOff = false
		if len(c.calls) > 0 {
			c.connect()
		}
	})
}

// dialFailed implements endpoint.
func (c *client) dialFailed(s *socket) {
	if s != c.sock {
		return
	}
	s.clientClosed = true
	c.sock = nil
	c.target++
	c.backOff(60 * time.Millisecond)
}

// connected implements endpoint. A named client sends its hello, an unnamed one its calls.
func (c *client) connected(s *socket) {
	s.lastReceived, s.lastPing = c.mono(), c.mono()
	if s != c.sock && s != c.extra || c.exited {
		s.closeClientEnd(false)
		return
	}
	if !c.named() {
		s.helloDone, s.usable = true, true
		c.sendAll()
		return
	}
	var out []byte
	out = wire.AppendRequest(out, &wire.Request{Op: wire.OpHello, Client: []byte(c.id), N: s.number})
	for _, n := range c.givenUp {
		out = wire.AppendRequest(out, &wire.Request{Op: wire.OpGiveUp, N: n})
	}
	if s == c.extra {
		out = c.appendResends(out, s)
	}
	s.send(out)
}

// appendResends appends the pending acquires, to be sent again on s. It leaves their sentAt
// unchanged, because the next reply may still answer the first copy.
func (c *client) appendResends(out []byte, s *socket) []byte {
	for _, k := range c.calls {
		if k.op == wire.OpAcquire && k.sock != nil {
			out = k.append(out)
			s.resent = append(s.resent, k.tag)
		}
	}
	return out
}

// maxGivenUp is how many abandoned connections a client announces on a new one.
const maxGivenUp = 16

// giveUp abandons the current connection. Its pending calls are resent on the next one.
func (c *client) giveUp(silently bool) {
	s := c.sock
	if s == nil {
		return
	}
	c.sock = nil
	s.closeClientEnd(silently)
	c.detachCalls(s)
	if len(c.calls) > 0 {
		c.backOff(20 * time.Millisecond)
	}
}

// detachCalls marks the calls of a lost connection as unsent.
func (c *client) detachCalls(s *socket) {
	if s.number != 0 {
		c.givenUp = append(c.givenUp, s.number)
		if len(c.givenUp) > maxGivenUp {
			c.givenUp = c.givenUp[1:]
		}
	}
	for _, k := range slices.Clone(c.calls) {
		if k.sock != s {
			continue
		}
		k.sock = nil
		if !c.named() && k.op == wire.OpAcquire {
			// The acquire is not resendable. If it was granted, the lease expires.
			k.finish(outcomeUnknown, nil)
		}
	}
}

// disconnected implements endpoint.
func (c *client) disconnected(s *socket) {
	if s.clientClosed || c.exited {
		return
	}
	s.clientClosed = true
	s.toNode.kill()
	if s == c.extra {
		c.dropExtra()
		return
	}
	if s != c.sock {
		return
	}
	c.sock = nil
	c.detachCalls(s)
	c.target++
	if len(c.calls) > 0 {
		c.backOff(30 * time.Millisecond)
	}
}

// dropExtra forgets the extra connection after either side has closed it.
func (c *client) dropExtra() {
	c.givenUp = append(c.givenUp, c.extra.number)
	c.unanswered = append(c.unanswered, c.extra.resent...)
	c.extra = nil
}

// switchTo moves the client to the node at addr, or to the next node if addr is unknown.
func (c *client) switchTo(addr string) {
	for i, h := range c.w.hosts {
		if h.addr == addr {
			c.target = i
			c.giveUp(false)
			return
		}
	}
	c.tryNextNode()
}

func (c *client) tryNextNode() {
	c.target++
	c.giveUp(false)
}

// keepAlive pings the node while calls are pending, and abandons a silent connection.
func (c *client) keepAlive() {
	interval := c.w.plan.options.ClientTimeout / 3
	c.newTimer(interval/4, func() {
		if c.exited {
			return
		}
		if s := c.sock; s != nil && s.helloDone && len(c.calls) > 0 {
			now := c.mono()
			switch {
			case now-s.lastReceived > interval+dialTimeout, c.overdue(s):
				c.w.tracef("%s gives up its connection with %s", c.name, s.host.name)
				c.tryNextNode()
			case now-s.lastPing >= interval:
				s.lastPing = now
				s.send(wire.AppendRequest(nil, &wire.Request{Op: wire.OpPing}))
			}
		} else if s != nil && !s.helloDone && s.lastReceived != 0 && c.mono()-s.lastReceived > interval {
			c.tryNextNode()
		}
		c.keepAlive()
	})
}

// overdue reports whether a request that cannot be queued has gone unanswered for too long.
func (c *client) overdue(s *socket) bool {
	limit := 3*c.w.plan.options.FailureTimeout + dialTimeout
	for _, k := range c.calls {
		if k.sock == s && c.mono()-k.sentAt > limit && (k.op != wire.OpAcquire || k.remainingWait() <= 0) {
			return true
		}
	}
	return false
}

// receive implements endpoint.
func (c *client) receive(s *socket, data []byte) {
	if c.exited || s.clientClosed {
		return
	}
	s.lastReceived = c.mono()
	s.partial = append(s.partial, data...)
	for !s.clientClosed {
		end := bytes.IndexByte(s.partial, '\n')
		if end < 0 {
			return
		}
		line := s.partial[:end]
		s.partial = s.partial[end+1:]
		var r wire.Reply
		if err := wire.ParseReply(line, &r); err != nil {
			c.w.fail("protocol", "%s got %q from %s: %v", c.name, line, s.host.name, err)
			return
		}
		if c.w.tracing {
			c.w.tracef("%s < %s: %s", c.name, s.host.name, line)
		}
		c.w.mix(uint64(r.Kind), r.Token)
		c.handleReply(s, &r)
	}
}

func (c *client) handleReply(s *socket, r *wire.Reply) {
	switch {
	case r.Kind == wire.KindHello:
		c.handleHello(s, r)
	case r.Kind == wire.KindGaveUp || r.Kind == wire.KindPong:
	case r.Kind == wire.KindMoved && r.Op == 0:
		c.handleNotice(s, r)
	case r.Kind == wire.KindError && r.Op == 0:
		c.w.tracef("%s: %s", c.name, r.Text)
	case r.Kind == wire.KindError && r.Op == wire.OpHello:
		c.giveUp(false)
	default:
		c.handleAnswer(s, r)
	}
}

// acceptGeneration reports whether to trust an active node of this generation. If so, it records
// the generation.
func (c *client) acceptGeneration(generation uint64) bool {
	if generation < c.generation && c.mono()-c.generationAt < generationMemory {
		return false
	}
	c.generation, c.generationAt = generation, c.mono()
	return true
}

func (c *client) handleHello(s *socket, r *wire.Reply) {
	s.helloDone = true
	if s != c.sock {
		return
	}
	active := string(r.Active)
	switch {
	case r.Role == wire.RoleActive:
		if !c.acceptGeneration(r.Generation) {
			c.w.count(sometimesOldActiveIgnored)
			c.tryNextNode()
			return
		}
		s.usable = true
	case active == "?":
		// No node is active. This one will buffer requests, so staying is an option.
		if c.w.chance(0.5) {
			c.tryNextNode()
			return
		}
		s.usable = true
	default:
		c.switchTo(active)
		return
	}
	c.sendAll()
}

// handleNotice handles an unsolicited M, which announces the active node.
func (c *client) handleNotice(s *socket, r *wire.Reply) {
	if s != c.sock {
		return
	}
	if !c.acceptGeneration(r.Generation) {
		if string(r.Addr) != s.host.addr {
			c.tryNextNode()
		}
		return
	}
	if addr := string(r.Addr); addr != s.host.addr || c.w.chance(0.7) {
		c.switchTo(addr)
		return
	}
	// Staying is as good as reconnecting, provided that the client resends its acquires.
	s.usable = true
	if c.named() {
		s.send(c.appendResends(nil, s))
	}
	c.sendAll()
}

// abandoned reports whether the client has left a lock to expire. That includes a resent acquire
// whose connection closed before the reply: if the original had timed out, the resend was a new
// acquire, and the client never learned its outcome.
func (c *client) abandoned(h *lockcore.Held) bool {
	return slices.Contains(c.leftToExpire, h.Token) || slices.Contains(c.unanswered, h.Tag)
}

// exit ends the client's process and schedules a replacement. After a silent exit, the node's side
// of the connections stays open.
func (c *client) exit(silently bool) {
	if c.exited {
		return
	}
	c.w.tracef("%s exits (silently: %t)", c.name, silently)
	c.exited = true
	for _, s := range []*socket{c.sock, c.extra} {
		if s != nil {
			s.closeClientEnd(silently)
		}
	}
	c.discardWork()
	for _, l := range c.locks {
		l.lost = true
	}
	index := c.index - len(c.w.hosts)
	c.w.after(c.w.between(100*time.Millisecond, 2*time.Second), func() {
		c.w.clients[index] = c.w.newClient(index)
	})
}
