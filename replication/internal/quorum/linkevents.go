package quorum

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// sendOutgoing queues Raft's messages on the links, and flushes all links.
func (e *Engine) sendOutgoing() {
	for _, m := range e.outgoing {
		switch p := e.peerWithID(m.GetTo()); {
		case m.GetType() == pb.MsgSnap:
			e.sendSnapshot(p, m)
		case e.onlyAnnouncesCommit(m):
		case p == nil || !p.greeted() || p.link.queueRaft(e.raftLog.Identity().Cluster, e.addMark(p.link, m)) != nil:
			e.raft.ReportUnreachable(m.GetTo())
		}
	}
	clear(e.outgoing)
	e.outgoing, e.probing = e.outgoing[:0], false
	for _, p := range e.peers {
		if p.link != nil {
			p.link.flush()
		}
	}
}

// onlyAnnouncesCommit reports whether m is an empty append that only carries a new commit index. The
// engine drops such a message, because the next round or Raft heartbeat carries that index too.
func (e *Engine) onlyAnnouncesCommit(m *pb.Message) (only bool) {
	if m.GetType() == pb.MsgApp && len(m.GetEntries()) == 0 && !e.probing && e.lead != nil && e.lead.serving {
		e.eachProgress(func(node, _ uint64, streaming bool) { only = only || node == m.GetTo() && streaming })
	}
	return only
}

// linkEvents implements [peer.Handler].
type linkEvents struct{ *Engine }

func (e linkEvents) Up(conn peer.Conn) {
	running := e.handleChange(func() {
		p := e.peerAt(conn.Addr())
		if p == nil {
			conn.Close(engine.ErrReconfigured)
			return
		}
		p.link = &link{Conn: conn, agreement: engine.PeerAgreement{Addr: p.addr}, partLimit: e.Env.Sizes.Part}
		p.Heard(e.now)
		p.dialErr, p.refused = nil, false
		p.rejects, p.disowns = false, false
		e.LinksByConn.Store(conn, p.link)
		e.sendHeartbeat(p, 0)
	})
	if !running {
		conn.Close(env.ErrStopped)
	}
}

// Frame handles a control message, locks for a founding, or a part of a Raft message. It ignores the frames
// of the replication log, which a peer in another mode may send.
func (e linkEvents) Frame(conn peer.Conn, frame []byte) error {
	l := e.linkOf(conn)
	if l == nil {
		return nil
	}
	r, err := l.Receive(frame)
	if err != nil {
		return err
	}

	var snapshot *arrival
	e.handle(func() {
		p := e.peerOn(conn)
		if p == nil {
			return
		}
		p.Heard(e.now)

		switch {
		case oplog.Kind(frame[0]) == oplog.Control:
			var msg message
			if err = oplog.ReadControl(frame[1:], &msg); err == nil {
				e.receiveControl(p, &msg)
			}
		case oplog.Kind(frame[0]) == oplog.Grants && l.gathered != nil:
			err = l.gathered.add(frame[1:])
		case r.Message == nil:
		case r.Message.GetType() == pb.MsgSnap:
			snapshot = e.admitSnapshot(p, r)
		default:
			e.receiveRaft(p, r)
		}
	})
	if snapshot != nil {
		return e.loadSnapshot(snapshot, r)
	}
	return err
}

func (e linkEvents) Down(conn peer.Conn, _ error) {
	e.LinksByConn.Delete(conn)
	e.handleChange(func() {
		e.endDeparture(conn, raft.SnapshotFailure)
		if p := e.peerOn(conn); p != nil {
			e.dropLink(p)
		}
	})
}

func (e linkEvents) DialFailed(addr string, why peer.Failure, err error) {
	e.handleChange(func() {
		if p := e.peerAt(addr); p != nil {
			p.dialErr, p.refused = err, why == peer.Refused
			p.disowns = why == peer.Unlisted
			p.rejects = p.disowns || why == peer.Rejected
		}
	})
}

func (e linkEvents) Pull(conn peer.Conn, buf []byte, limit int) []byte {
	if l := e.linkOf(conn); l != nil {
		return l.pull(buf, limit)
	}
	return buf
}

// linkOf returns the link of a connection that is up, or nil. It needs no mutex.
func (e *Engine) linkOf(conn peer.Conn) *link {
	value, _ := e.LinksByConn.Load(conn)
	l, _ := value.(*link)
	return l
}

func (e *Engine) peerOn(conn peer.Conn) *peerState {
	if p := e.peerAt(conn.Addr()); p != nil && p.link != nil && p.link.Conn == conn {
		return p
	}
	return nil
}

func (e *Engine) dropLink(p *peerState) {
	p.link = nil
	e.raft.ReportUnreachable(p.status.Node)
}

// admits reports whether a Raft message comes from the peer, is addressed to this node, and belongs to
// this node's cluster. The node may switch to the message's cluster first (see accepts).
func (e *Engine) admits(p *peerState, r Received) bool {
	if !p.greeted() || r.Message.GetFrom() != p.status.Node || r.Message.GetTo() != e.raftLog.Identity().Node {
		return false
	}
	if r.Cluster > e.raftLog.Identity().Cluster {
		e.endArrival() // The node may switch to that cluster, and needs its own locks for that.
	}
	return e.accepts(r.Cluster)
}

func (e *Engine) receiveRaft(p *peerState, r Received) {
	switch m := r.Message; {
	case !e.admits(p, r):
	case e.raftLog.Err() != nil: // The journal has failed, so entries would pile up in memory.
	case m.GetType() == pb.MsgHeartbeat && m.GetCommit() > e.raftLog.Last():
		e.endArrival()
		e.joinAsNew(e.raftLog.Identity().Cluster, "its log lacks entries that it had confirmed, as after restoring a backup")
	default:
		e.takeMark(p.link, m)
		e.probing = m.GetType() == pb.MsgHeartbeatResp
		_ = e.raft.Step(m) // It fails only if the sender is not a member.
	}
}
