package replication

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/arrivals"
	"github.com/caddylock/caddylock/replication/eventloop"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/prompt"
)

// Errors of Serve. A connection that its client ends, or that breaks, is none.
var (
	// ErrTooManyConnections: max_connections are open.
	ErrTooManyConnections = errors.New("too many connections")
	// ErrStopped: the node has been shut down.
	ErrStopped = errors.New("the lock node has been shut down")
)

const (
	// drainTime and drainBytes bound how long the server reads on after its last
	// word. Closing a socket with unread bytes resets it, and a reset can take
	// that word from the client before it was read.
	drainTime  = 500 * time.Millisecond
	drainBytes = 4 << 20
	// goodbyeTime bounds the closing of a connection, its last replies included.
	goodbyeTime = time.Second
)

// Serve serves one client connection until it has ended or is to be closed. The
// caller then closes it. Nothing uses the connection any more once Serve has
// returned. If the connection has a method CloseWrite() error, it is used to say
// goodbye without losing the last replies.
//
// A connection that a peer has made is served here, too: its first bytes tell. An
// error is one that the operator may want to know of and that was not logged.
func (n *Node) Serve(sock net.Conn) error {
	eventloop.DetectTruncation(sock)
	n.awaitStart()
	_ = sock.SetDeadline(time.Time{})
	c, err := n.Open(sock)
	if err != nil {
		return c.turnAway(err)
	}
	first := c.read()
	if first != nil {
		n.conns.remove(c)
		c.gate.Enter(peerIdentity, false)
		return n.acceptPeer(sock, first)
	}
	c.End()
	return nil
}

// acceptPeer serves a connection whose first bytes are those of a peer.
func (n *Node) acceptPeer(sock net.Conn, first []byte) error {
	n.control.mu.Lock()
	transport, starts, clustered := n.control.transport, n.control.machine == nil, n.control.clustered()
	n.control.mu.Unlock()
	switch {
	case transport != nil && clustered:
		_ = transport.Accept(sock, first) // what was wrong is logged
		return nil
	case starts:
		return nil // the peer comes again
	}
	return peer.Refuse(sock, first)
}

// startPatience is how long a connection that comes before the node has started waits for
// that. It mostly takes milliseconds: long enough for a client to be told to go elsewhere. It is
// less than what those wait for an answer who look whether the process lives.
const startPatience = time.Second

// awaitStart waits until the node has started, or has ended, so that a client that connects a
// moment too early is served like any other.
func (n *Node) awaitStart() {
	if isClosed(n.conns.begun) {
		return
	}
	patience := time.NewTimer(startPatience)
	defer patience.Stop()
	select {
	case <-n.conns.begun:
	case <-patience.C:
	}
}

// Open makes a connection known to the node. Whoever opened it gives it what comes
// by Feed, one after the other, and ends it by End. Only Serve does so outside of a
// simulation.
func (n *Node) Open(sock net.Conn) (*Conn, error) {
	addr := sock.RemoteAddr().String()
	c := &Conn{node: n, addr: addr, sock: sock}
	c.out.writing = make(chan struct{}, 1)
	c.out.hold, c.out.memory = &n.hold, &n.memory
	if w := prompt.NewWriter(sock); w != nil {
		c.tryWrite = w.Write
		c.isPrompt.Store(true)
	}
	c.room = make(chan struct{}, 1)
	if certified, is := sock.(Certified); is {
		c.permission.credentials.Certificate = certified.ClientCertificate()
	}
	c.permission.reviewed = n.options.Load().Access
	c.permission.reviewedLists = n.options.Load().Revoked
	identity, _ := c.identity()
	c.setOwner(&lockcore.Owner{Addr: addr, Identity: identity})
	now := n.now()
	c.heard.Store(int64(now))
	c.lifetime = lifetime{began: now, spread: rand.Float64()}
	c.network, c.gate = arrivals.Network(c.addr), noGate{}
	if gated, is := sock.(Gated); is {
		c.gate = gated
	}
	replaced, err := n.conns.add(c, n.options.Load())
	if replaced != nil {
		n.noteReplaced(replaced)
		replaced.abort()
	}
	if err != nil {
		c.gate.Enter("", false) // It is about to be told, and closed.
		return c, err
	}
	c.enterUnasked(now)
	return c, nil
}

// noteReplaced logs that a connection makes room for another one, and who has the others.
func (n *Node) noteReplaced(c *Conn) {
	o := n.options.Load()
	log := n.clientLog.Load().With(n.Crowd().Fields()...)
	if o.Access == nil {
		log.Warn("a connection without a request makes room for another one: as many as may be are open",
			zap.String("event", "idle-connection-replaced"), zap.Int("most", o.MaxConnections), c.identityField(), zap.String("client_addr", c.addr))
		return
	}
	log.Warn("a connection without any right makes room for another one: as many as may be are open",
		zap.String("event", "idle-connection-replaced"), zap.Int("most", o.MaxConnections), c.identityField(), zap.String("client_addr", c.addr))
}

// read carries out what the client sends, one batch after the other. It ends
// when the connection does, or when nothing more may be read from it. If it is not a
// client but a peer, what was read is returned.
func (c *Conn) read() (first []byte) {
	in := newInbox()
	defer in.close()
	c.patient = true
	for sure := false; !sure; {
		if !c.readOnce(in) {
			c.takeLast(in.buf[:in.filled])
			return nil
		}
		var is bool
		if is, sure = isPeer(in.buf[:in.filled]); is && sure {
			return in.buf[:in.filled]
		}
	}
	for open := c.carryOutAll(in); c.flush() == nil && open; {
		c.awaitRoom()
		switch {
		case c.left:
			open = c.awaitAudit() && c.carryOutAll(in)
		case c.entersLoop():
			open = c.readInLoop(in)
		default:
			open = c.readOnce(in) && c.carryOutAll(in)
		}
	}
	c.takeLast(in.buf[:in.filled])
	return nil
}

// readOnce waits for more from the client. It returns false if there is nothing any more.
func (c *Conn) readOnce(in *inbox) bool {
	got, err := c.sock.Read(in.buf[in.filled:])
	c.came(in, got)
	return c.goesOn(got, err)
}

// goesOn reports whether there may be more to read, and notes whether the client has said
// that there is not: a connection that broke may have lost something.
func (c *Conn) goesOn(got int, err error) bool {
	c.saidAll = got == 0 && err == io.EOF
	return got > 0 || err == nil
}

// came adds what was read into the inbox.
func (c *Conn) came(in *inbox, got int) {
	in.filled += got
	c.node.traffic.in.Add(uint64(got))
}

// carryOutAll carries out what is in the inbox. It returns false if nothing more is to be read.
func (c *Conn) carryOutAll(in *inbox) (open bool) {
	used, open := c.take(in.buf[:in.filled])
	in.drop(used, c.node.options.Load().MaxOutbox)
	if open && !c.left && in.filled >= wire.MaxLine {
		c.malformed(wire.ErrLineTooLong)
		return false
	}
	return open
}

// isPeer reports whether a connection begins as those of peers do, as soon as that
// is sure.
func isPeer(begin []byte) (is, sure bool) {
	n := min(len(begin), len(wire.PeerPrefix))
	if string(begin[:n]) != wire.PeerPrefix[:n] {
		return false, true
	}
	return true, n == len(wire.PeerPrefix)
}

// take carries out every whole line and returns how many bytes they were.
func (c *Conn) take(buf []byte) (used int, open bool) {
	mono, wall := c.node.world.Clock()
	now := lockcore.Instant(mono)
	c.heard.Store(int64(now))
	if !c.node.trusts(wall) {
		c.node.distrust()
	}
	c.busy.Lock()
	defer c.busy.Unlock()
	used, open = c.handleLines(now, buf)
	c.endBatch()
	return used, open
}

// Feed carries out what has come from the client. It returns false if the
// connection is to be ended.
func (c *Conn) Feed(data []byte) (open bool) {
	c.fed = append(c.fed, data...)
	used, open := c.take(c.fed)
	c.fed = c.fed[:copy(c.fed, c.fed[used:])]
	if open && len(c.fed) >= wire.MaxLine {
		c.malformed(wire.ErrLineTooLong)
		open = false
	}
	return c.flush() == nil && open
}

// FeedEnd is for a client that has ended its side, and not for a connection that broke: the
// last line counts though it has no end.
func (c *Conn) FeedEnd() {
	c.saidAll = true
	c.takeLast(c.fed)
	c.fed = nil
}

// takeLast carries out what the client said last if it ended its side without ending that
// line, as "printf | nc" does.
//
// A process that is killed while it writes ends its side, too, perhaps within a line, if it had
// sent more than the system took at once. A release or a renewal does nothing then: its token
// holds no key but the whole one. An acquire would lock another key. Programs that send so
// much tag what they send, so such an acquire is the one request that needs its end.
func (c *Conn) takeLast(line []byte) {
	if !c.saidAll || len(line) == 0 || c.aborted.Load() {
		return
	}
	c.patient = false
	var r wire.Request
	if err := wire.ParseRequest(line, &r); err == nil && r.Op == wire.OpAcquire && r.Tag != 0 {
		c.malformed(wire.ErrCutAcquire)
		return
	}
	_, _ = c.take(append(line, '\n'))
}

// handleLines carries out every whole line and returns how many bytes they
// were.
func (c *Conn) handleLines(now lockcore.Instant, buf []byte) (used int, open bool) {
	for {
		end := bytes.IndexByte(buf[used:], '\n')
		if c.left = end >= 0 && c.hasToWait(buf[used]); end < 0 || c.left {
			return used, true
		}
		line := buf[used : used+end]
		used += end + 1
		if len(line) >= wire.MaxLine {
			c.malformed(wire.ErrLineTooLong)
			return used, false
		}
		if !c.handle(now, line) {
			return used, false
		}
	}
}

// End takes the connection out of the node. Nothing uses its socket after that.
func (c *Conn) End() {
	defer c.node.conns.remove(c)
	if c.node.options.Load().Access != nil {
		c.node.conns.leave(c)
	}
	if c.node.world.loops {
		c.finishParked()
	}
	now := c.node.now()
	c.gone.Store(true)
	if c.hasWaited() {
		c.leaveShards(now)
	}
	c.dropParked()
	if c.client != nil {
		c.node.clients.close(c.client, c.number, now)
	}
	c.goodbye()
}

// goodbye writes the last replies and lets the client read them. Nothing writes
// to the connection after it.
func (c *Conn) goodbye() {
	ok := c.flushLast()
	if ok && c.node.world.loops {
		c.awaitStandbys()
		ok = c.flushLast() // Somebody may be about to write what they have just let go.
	}
	if ok {
		c.drain()
	}
	c.abort()
	c.giveBack()
}

// flushLast writes what may leave. It returns false if the connection is of no more use.
func (c *Conn) flushLast() bool {
	c.setDeadline(time.Now().Add(goodbyeTime))
	return c.flush() == nil && !c.aborted.Load()
}

// awaitStandbys waits until the last replies may leave: a client may end its side as soon
// as it has sent its requests. Standbys that take too long are cut, so that comes.
func (c *Conn) awaitStandbys() {
	c.setDeadline(time.Time{})
	for !c.aborted.Load() && c.out.backlog() > 0 {
		select {
		case <-c.room:
		case <-c.node.background.Done():
			return
		}
	}
}

// setDeadline bounds reads and writes, unless they are made to fail already.
func (c *Conn) setDeadline(t time.Time) {
	_ = c.sock.SetDeadline(t)
	if c.aborted.Load() {
		c.abort()
	}
}

// drain reads until the client has closed, within bounds.
func (c *Conn) drain() {
	half, ok := c.sock.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	_ = c.sock.SetReadDeadline(time.Now().Add(drainTime))
	if c.aborted.Load() {
		return
	}
	buf := make([]byte, wire.MaxLine)
	for read := 0; read < drainBytes; {
		got, err := c.sock.Read(buf)
		if err != nil {
			return
		}
		read += got
	}
}
