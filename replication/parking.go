package replication

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// mode says what becomes of requests that the node does not carry out itself.
type mode struct {
	kind modeKind
	// addr and generation are those of the active node, if requests are pointed
	// there.
	addr       string
	generation uint64
}

type modeKind uint8

const (
	// refuses: the node has ended.
	refuses modeKind = iota
	// decides: the node is active. If it cannot tell for the moment whether it still
	// is, requests wait.
	decides
	// waits: the node is about to go on, or to hand off.
	waits
	// parks: nobody is known to be active, or the node is not started yet.
	parks
	// redirects: another node is active.
	redirects
)

func (n *Node) setMode(m mode) {
	n.mode.Store(&m)
	n.trail.wake()
	n.world.Go(n.takeUpParked)
}

// takeUpParked deals with all requests that wait, after a change.
func (n *Node) takeUpParked() {
	for _, c := range n.conns.list() {
		c.takeUp()
	}
}

// maxParked is how many bytes of requests may wait on a connection. Past that it is
// not read.
const maxParked = 1 << 20

// parked are the requests of a connection that wait, in order. It is guarded by
// Conn.busy.
type parked struct {
	requests []parkedRequest
	bytes    int
	// told is what memory was told of bytes.
	told waitingBytes
	// open: they are being taken up, so the next one may be carried out.
	open bool
	// timer wakes the connection at armed, when one may wait no longer.
	timer Timer
	armed lockcore.Instant
}

type parkedRequest struct {
	line    []byte
	arrived lockcore.Instant
}

// size is about the memory that the request takes.
func (q *parkedRequest) size() int { return len(q.line) + 48 }

// blocks reports whether requests that come have to wait behind others.
func (p *parked) blocks() bool { return len(p.requests) > 0 && !p.open }

// postpone deals with a request that cannot be carried out now.
func (c *Conn) postpone(now lockcore.Instant, r *wire.Request) {
	m := c.node.mode.Load()
	waitsLittle := r.Op == wire.OpQuery || r.Op == wire.OpAcquire && r.Wait == wire.Try
	switch {
	case m.kind == redirects && !c.parked.blocks():
		c.redirect(r, m.addr)
	case m.kind == refuses, m.kind == parks && waitsLittle:
		c.refuse(r, wire.CodeNotReady)
	default:
		c.park(now, c.line)
	}
}

// redirect points the client to the active node.
func (c *Conn) redirect(r *wire.Request, addr string) {
	c.reply(&wire.Reply{Kind: wire.KindMoved, Tag: r.Tag, Addr: []byte(addr), Op: r.Op, Target: r.Target, Key: r.Key})
}

// park lets a request wait. It is called with busy held.
func (c *Conn) park(now lockcore.Instant, line []byte) {
	p := &c.parked
	if p.open {
		// It was being taken up, and waits on where it was.
		return
	}
	q := parkedRequest{append([]byte(nil), line...), now}
	p.requests = append(p.requests, q)
	p.bytes += q.size()
	c.countParked()
	var r wire.Request
	_ = wire.ParseRequest(line, &r)
	c.armParked(now, c.latest(&r, now))
}

// latest is until when a request that arrived then may wait.
func (c *Conn) latest(r *wire.Request, arrived lockcore.Instant) lockcore.Instant {
	at := arrived.Add(c.node.options.Load().FailureTimeout)
	if waitsLimited(r) {
		at = min(at, arrived.Add(r.Wait))
	}
	return at
}

// waitsLimited reports whether the request is an acquire that waits for a time.
func waitsLimited(r *wire.Request) bool {
	return r.Op == wire.OpAcquire && r.Wait != wire.Try && r.Wait != wire.Forever
}

// parkAgain lets an acquire wait that was in a queue.
func (c *Conn) parkAgain(now lockcore.Instant, line []byte) {
	c.busy.Lock()
	if !c.gone.Load() {
		c.park(now, line)
	}
	c.busy.Unlock()
	c.takeUp()
}

// takeUp carries out what waits, or answers what may wait no longer. It does not
// wait for the connection.
func (c *Conn) takeUp() {
	c.busy.Lock()
	defer c.busy.Unlock()
	// The timer may have fired. The handler, if it has looked at its clock before that and
	// waits for its turn, must not rely on it.
	c.parked.armed = 0
	if len(c.parked.requests) > 0 {
		c.takeUpAll(c.node.now())
		c.countParked()
		c.endBatch()
		c.wake()
	}
}

func (c *Conn) takeUpAll(now lockcore.Instant) {
	p := &c.parked
	if c.gone.Load() {
		p.requests, p.bytes = nil, 0
		return
	}
	switch c.node.mode.Load().kind {
	case waits, parks:
		c.answerLate(now)
	default:
		c.carryOutParked(now)
	}
	if len(p.requests) == 0 {
		p.requests, p.bytes = nil, 0
	}
	c.makeRoom()
}

// carryOutParked carries out one request after the other until one has to wait on, or as many
// replies wait as the client can be expected to read at a time.
func (c *Conn) carryOutParked(now lockcore.Instant) {
	p := &c.parked
	for len(p.requests) > 0 {
		first := p.requests[0]
		again := c.hasManyReplies() || c.node.trail.blocks()
		if !again {
			p.open = true
			again = c.carryOut(now, first)
			p.open = false
		}
		if again {
			c.armParked(now, now.Add(parkedRetry))
			return
		}
		p.requests = p.requests[1:]
		p.bytes -= first.size()
		if c.isCutForGuesses() {
			p.requests, p.bytes = nil, 0
		}
	}
}

// hasManyReplies reports whether the client would soon be cut off for not reading.
func (c *Conn) hasManyReplies() bool { return c.out.size() > c.node.options.Load().MaxOutbox/2 }

// carryOut carries out one request that has waited. It returns true if it has to
// wait on.
func (c *Conn) carryOut(now lockcore.Instant, q parkedRequest) (again bool) {
	var r wire.Request
	if wire.ParseRequest(q.line, &r) != nil {
		return false // It could be read when it came.
	}
	c.line = q.line
	if !wait(&r, now.Since(q.arrived)) {
		c.timeOut(&r)
		return false
	}
	s := c.node.shardOf(r.Key)
	at, ok := s.lock(now)
	switch {
	case c.gone.Load(), c.ends.Load() && r.Op == wire.OpAcquire:
		s.mu.Unlock()
		c.refuse(&r, wire.CodeNotReady)
		return false
	case ok && c.node.reunion.lasts.Load():
		s.mu.Unlock()
		return true
	case ok:
		c.decide(s, at, &r)
		return false
	default:
		s.mu.Unlock()
	}
	switch m := c.node.mode.Load(); m.kind {
	case redirects:
		c.redirect(&r, m.addr)
	case refuses:
		c.refuse(&r, wire.CodeNotReady)
	default:
		return true
	}
	return false
}

// wait takes the time that an acquire has waited from what it wants to wait. It
// returns false if that is over.
func wait(r *wire.Request, waited time.Duration) bool {
	if !waitsLimited(r) {
		return true
	}
	r.Wait -= waited
	return r.Wait > 0
}

// timeOut answers an acquire that no table has seen.
func (c *Conn) timeOut(r *wire.Request) {
	c.node.traffic.timeouts.Add(1)
	c.reply(&wire.Reply{Kind: wire.KindTimeout, Tag: r.Tag, Key: r.Key})
}

// answerLate answers what may wait no longer: an acquire whose wait is over, and
// whatever has waited for as long as it takes to find out that a node is dead.
func (c *Conn) answerLate(now lockcore.Instant) {
	p := &c.parked
	kept := p.requests[:0]
	p.bytes = 0
	next, many := lockcore.Never, false
	for _, q := range p.requests {
		var r wire.Request
		_ = wire.ParseRequest(q.line, &r)
		many = many || c.hasManyReplies() // From here on all wait, or the later would be answered first.
		switch {
		case many:
			kept = append(kept, q)
			p.bytes += q.size()
			next = min(next, now.Add(parkedRetry))
		case waitsLimited(&r) && q.arrived.Add(r.Wait) <= now:
			c.timeOut(&r)
		case q.arrived.Add(c.node.options.Load().FailureTimeout) <= now:
			c.refuse(&r, wire.CodeNotReady)
		default:
			kept = append(kept, q)
			p.bytes += q.size()
			next = min(next, c.latest(&r, q.arrived))
		}
	}
	p.requests = kept
	if len(kept) > 0 {
		c.armParked(now, next)
	}
}

// parkedRetry is how soon a request is tried again that the node could not carry out although it
// decides: it is about to look whether it was paused, or the client has much to read.
const parkedRetry = 10 * time.Millisecond

// armParked has the connection woken at the instant, or earlier.
func (c *Conn) armParked(now, at lockcore.Instant) {
	p := &c.parked
	if p.timer != nil && p.armed > now && p.armed <= at {
		return
	}
	p.armed = at
	if wait := at.Until(now); p.timer == nil {
		p.timer = c.node.world.AfterFunc(wait, c.takeUp)
	} else {
		p.timer.Reset(wait)
	}
}

// finishParked has what waits carried out: a client may end its side as soon as it has sent a
// release. So does one that has died, which must not be granted anything later: its acquires are
// answered at once, and its waiters leave their queues.
func (c *Conn) finishParked() {
	c.ends.Store(true)
	c.busy.Lock()
	p := &c.parked
	p.requests = slices.DeleteFunc(p.requests, func(q parkedRequest) bool {
		var r wire.Request
		_ = wire.ParseRequest(q.line, &r)
		if r.Op != wire.OpAcquire {
			return false
		}
		p.bytes -= q.size()
		c.refuse(&r, wire.CodeNotReady)
		return true
	})
	c.countParked()
	lingers := c.waited && len(p.requests) > 0
	c.busy.Unlock()
	if lingers {
		c.leaveShards(c.node.now())
	}
	_ = c.flush()
	for !c.aborted.Load() && !c.gone.Load() && c.parkedBytes() > 0 {
		select {
		case <-c.room:
		case <-c.node.background.Done():
			return
		}
	}
}

// dropParked forgets what waits: its connection has ended.
func (c *Conn) dropParked() {
	c.busy.Lock()
	defer c.busy.Unlock()
	c.parked.requests, c.parked.bytes = nil, 0
	c.countParked()
	if c.parked.timer != nil {
		c.parked.timer.Stop()
	}
}

// heldPart is the part of max_outbox that replies held back for standbys may fill. Past
// that the connection is not read: its client would be cut off for what it is not to
// blame for. What one read is answered by has room in the rest.
const heldPart = 4

// awaitRoom lets the handler wait while too much waits.
func (c *Conn) awaitRoom() {
	for !c.aborted.Load() && !c.finished.Load() && c.lacksRoom() {
		<-c.room
	}
}

func (c *Conn) lacksRoom() bool {
	return c.parkedBytes() > c.maxParked() || c.out.backlog() > c.node.options.Load().MaxOutbox/heldPart
}

// maxParked is how many bytes of requests may wait: few, if there is no memory for more.
func (c *Conn) maxParked() int {
	if c.node.memory.fits(memoryOfRequests) {
		return maxParked
	}
	return fewBytes
}

// countParked tells memory of the requests that wait. It is called with busy held.
func (c *Conn) countParked() {
	c.parked.told.follow(&c.node.memory, memoryOfRequests, c.parked.bytes)
}

func (c *Conn) parkedBytes() int {
	c.busy.Lock()
	defer c.busy.Unlock()
	return c.parked.bytes
}

// makeRoom has the handler look again.
func (c *Conn) makeRoom() {
	select {
	case c.room <- struct{}{}:
	default:
	}
}
