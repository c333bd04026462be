package quorum

import (
	"errors"
	"net"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/agreement"
	"github.com/caddylock/caddylock/replication/env"
	"github.com/caddylock/caddylock/replication/logship"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/raftlink"
	"github.com/caddylock/caddylock/replication/roster"
)

var errSilent = errors.New("timed out waiting for the peer")

// sendOutgoing sends Raft's messages. Raft expects a network that loses some.
func (e *Engine) sendOutgoing() {
	for i := 0; i < len(e.outgoing); i++ {
		if m := e.outgoing[i]; m.GetType() != pb.MsgApp {
			e.sendRaft(m)
		} else {
			e.sendAppend(m)
		}
	}
	clear(e.outgoing)
	e.outgoing, e.probing = e.outgoing[:0], false
	for _, p := range e.Peers {
		if p.Link != nil {
			p.Link.Flush()
		}
	}
}

// sendAppend sends an append, without the parts that the follower does not need.
func (e *Engine) sendAppend(m *pb.Message) {
	switch {
	case e.probing && !e.streamsTo(m.GetTo()):
		// Raft repeats a probe for each answered heartbeat. With their entries, the repeats can fill a
		// slow link faster than it drains. An empty probe finds the end of the follower's log as well.
		m.Entries = nil
	case !e.probing && len(m.GetEntries()) == 0 && e.lead != nil && e.lead.serving && e.streamsTo(m.GetTo()):
		// It only announces the commit index. The next round or heartbeat does that too, which halves
		// the messages of a round.
		return
	}
	e.sendRaft(m)
}

func (e *Engine) streamsTo(follower uint64) (streams bool) {
	e.eachProgress(func(node, _ uint64, streaming bool) { streams = streams || node == follower && streaming })
	return streams
}

func (e *Engine) sendRaft(m *pb.Message) {
	p := e.PeerWithID(m.GetTo())
	sent := p != nil && p.Greeted() && p.Link.QueueRaft(e.Log.Identity().Cluster, m) == nil
	switch {
	case m.GetType() == pb.MsgSnap && sent:
		e.raft.ReportSnapshot(m.GetTo(), raft.SnapshotFinish) // The next append follows it on the link.
	case m.GetType() == pb.MsgSnap:
		e.raft.ReportSnapshot(m.GetTo(), raft.SnapshotFailure)
	case m.GetType() == pb.MsgApp && !sent:
		e.raft.ReportUnreachable(m.GetTo())
	}
}

// linkEvents implements [cluster.LinkEvents].
type linkEvents struct{ *Engine }

func (e linkEvents) Up(conn logship.Conn) {
	running := e.handleChange(func() {
		p := e.PeerAt(conn.Addr())
		if p == nil {
			conn.Close(logship.ErrReconfigured)
			return
		}
		p.Link = &raftlink.Link{Conn: conn, Agreement: agreement.Peer{Addr: p.Addr}}
		p.Heard, p.Refused, p.DialErr = e.Now, false, nil
		e.linksByConn.Store(conn, p.Link)
		e.sendHeartbeat(p, 0)
	})
	if !running {
		conn.Close(env.ErrStopped)
	}
}

func (e linkEvents) Frame(conn logship.Conn, frame []byte) (err error) {
	e.handle(func() {
		if p := e.peerOn(conn); p != nil {
			p.Heard = e.Now
			err = e.receive(p, frame)
		}
	})
	return err
}

func (e linkEvents) Down(conn logship.Conn, _ error) {
	e.linksByConn.Delete(conn)
	e.handleChange(func() {
		if p := e.peerOn(conn); p != nil {
			e.dropLink(p)
		}
	})
}

func (e linkEvents) DialFailed(addr string, why peer.Failure, err error) {
	e.handleChange(func() {
		if p := e.PeerAt(addr); p != nil {
			p.DialErr, p.Refused = err, why == peer.Refused
		}
	})
}

func (e linkEvents) Pull(conn logship.Conn, buf []byte, limit int) []byte {
	if l, ok := e.linksByConn.Load(conn); ok {
		return l.(*raftlink.Link).Pull(buf, limit)
	}
	return buf
}

func (e *Engine) peerOn(conn logship.Conn) *roster.Peer {
	if p := e.PeerAt(conn.Addr()); p != nil && p.Link != nil && p.Link.Conn == conn {
		return p
	}
	return nil
}

func (e *Engine) dropLink(p *roster.Peer) {
	p.Link = nil
	e.raft.ReportUnreachable(p.Status.Node)
}

// receive ignores the frames of package logship, which a peer with another mode may send.
func (e *Engine) receive(p *roster.Peer, frame []byte) error {
	if oplog.Kind(frame[0]) == oplog.Control {
		var msg message
		err := oplog.ReadControl(frame[1:], &msg)
		if err == nil {
			e.receiveControl(p, &msg)
		}
		return err
	}
	cluster, m, err := p.Link.Receive(frame)
	if m != nil {
		e.receiveRaft(p, cluster, m)
	}
	return err
}

func (e *Engine) receiveRaft(p *roster.Peer, cluster uint64, m *pb.Message) {
	if !p.Greeted() || m.GetFrom() != p.Status.Node || m.GetTo() != e.Log.Identity().Node || !e.accepts(cluster) {
		return
	}
	switch {
	case e.Log.Err() != nil: // Entries would pile up in memory.
	case m.GetType() == pb.MsgHeartbeat && m.GetCommit() > e.Log.Last():
		e.rejoin("its log lacks entries that it had confirmed, as after restoring a backup")
	default:
		e.probing = m.GetType() == pb.MsgHeartbeatResp
		_ = e.raft.Step(m) // It fails only for a node that is no member.
	}
}

// AcceptPeer serves an incoming peer connection until it ends. first is its input so far.
func (e *Engine) AcceptPeer(conn net.Conn, first []byte) error {
	e.mu.Lock()
	transport := e.transport
	e.mu.Unlock()
	if transport != nil { // A peer that came before the start dials again.
		_ = transport.Accept(conn, first) // The transport logs its errors.
	}
	return nil
}
