package priority

import (
	"cmp"
	"maps"
	"net"
	"slices"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/role"
)

// link is a connection to a peer, with everything learnt over it.
type link struct {
	*logship.Link
	merge reconcile.Peer
	// postponed are frames that wait until this node may decide.
	postponed [][]byte
	// joinDue reports whether this node's join waits for the peer's first heartbeat.
	joinDue bool
	// sentCopy is the last description of this node's copy that the peer was sent.
	sentCopy *copies.Copy

	// These come from the peer's heartbeats.
	peer                 copies.Peer
	mergesSaved, stalled bool
	quickIn              uint64
	diskTime             *engine.DiskTime
	mode                 engine.ModeMessage
	agreement            engine.PeerAgreement
}

// AcceptPeer implements [engine.Engine]. A single node tells the peer that it has no cluster.
func (c *Controller) AcceptPeer(conn net.Conn, first []byte) error {
	c.Mu.Lock()
	running, hasPeers := c.machine != nil, c.hasPeers()
	c.Mu.Unlock()
	switch {
	case hasPeers:
		return c.Base.AcceptPeer(conn, first)
	case running:
		return peer.Refuse(conn, first)
	}
	return nil
}

// linkEvents implements [peer.Handler].
type linkEvents struct{ *Controller }

func (c linkEvents) Up(conn peer.Conn) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if c.machine == nil && c.finalHeartbeat == nil {
		conn.Close(env.ErrStopped)
		return
	}
	out := &logship.Link{Conn: conn}
	c.LinksByConn.Store(conn, out)
	if c.machine == nil {
		// This link may replace one whose last heartbeat was lost. The peer must not mistake the
		// planned stop for a crash.
		final := role.Message{Heartbeat: c.completeHeartbeat(*c.finalHeartbeat, conn.Addr())}
		out.QueueControl(engine.ControlMessage{Message: final})
		return
	}
	c.links[conn.Addr()] = &link{
		Link: out, merge: reconcile.Peer{Link: out}, peer: copies.Peer{Addr: conn.Addr()}, agreement: engine.PeerAgreement{Addr: conn.Addr()},
	}
	delete(c.dialErrors, conn.Addr())
	c.step(role.LinkUp{Peer: conn.Addr()})
}

func (c linkEvents) Frame(conn peer.Conn, frame []byte) error {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	l := c.currentLink(conn)
	if l == nil {
		return nil
	}
	l.HeardAt = c.Env.Now()
	c.machine.Heard(l.HeardAt, l.Addr())
	return c.handleInOrder(l, frame)
}

func (c linkEvents) Down(conn peer.Conn, _ error) {
	c.LinksByConn.Delete(conn)
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if l := c.currentLink(conn); l != nil {
		c.removeLink(l)
		c.step(role.LinkDown{Peer: conn.Addr()})
	}
}

func (c linkEvents) DialFailed(addr string, why peer.Failure, err error) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.dialErrors[addr] = dialFailure{why, err}
	if why == peer.Unlisted {
		c.step(role.Delisted{Peer: addr})
	} else {
		c.step(role.DialFailed{Peer: addr, Refused: why == peer.Refused, Rejected: why == peer.Rejected})
	}
}

func (c linkEvents) Pull(conn peer.Conn, buf []byte, limit int) []byte {
	if out, ok := c.LinksByConn.Load(conn); ok {
		return c.Sender.Pull(out.(*logship.Link), buf, limit)
	}
	return buf
}

// currentLink returns nil for a removed link, and for all links after Stop. So closing the links of
// a stopped node does not release replies that no standby has acknowledged.
func (c *Controller) currentLink(conn peer.Conn) *link {
	if l := c.links[conn.Addr()]; l != nil && l.Conn == conn && c.machine != nil {
		return l
	}
	return nil
}

// removeLink ends everything that waits for a link.
func (c *Controller) removeLink(l *link) {
	delete(c.links, l.Addr())
	c.Sender.Drop(l.Link)
	c.grantsArrived(l)
}

// sortedLinks returns the links in a fixed order, which the simulator needs.
func (c *Controller) sortedLinks() []*link {
	return slices.SortedFunc(maps.Values(c.links), func(a, b *link) int { return cmp.Compare(a.Addr(), b.Addr()) })
}
