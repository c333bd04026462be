package quorum

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// pieceSize is how many bytes of a snapshot are read from the disk at once.
const pieceSize = 128 << 10

var errSnapshotStalled = errors.New("timed out waiting for the rest of the peer's snapshot")

// departure is a snapshot that this node is sending from its disk to a peer. The transfer continues if
// this node stops leading, because the follower may need the snapshot before it can vote.
type departure struct {
	link    *link
	cluster uint64
	message *pb.Message
	data    *raftlog.Outgoing
	// begun reports whether the start of the message is queued on the link.
	begun bool
	// mark is nil until the whole message is queued. The Raft heartbeats behind it then carry the mark, and
	// the peer's answers repeat it. Only such an answer ends the transfer. If it ended sooner, each answer to
	// an earlier append would make Raft send the snapshot again, and those copies can fill a slow link.
	mark []byte
}

// isReading reports whether pieces are still to be queued. d may be nil.
func (d *departure) isReading() bool { return d != nil && d.mark == nil }

// sendSnapshot begins to send the snapshot for a [pb.MsgSnap]. Raft learns the result when the transfer
// ends.
//
// A follower that lacks compacted entries gets the snapshot from the leader's disk, one shard at a time and
// no faster than the link takes it. On Windows the leader reads the whole file first, because an open file
// cannot be replaced there.
func (e *Engine) sendSnapshot(p *peerState, m *pb.Message) {
	if p == nil || !p.greeted() || e.departures[p.link.Conn].isReading() {
		e.raft.ReportSnapshot(m.GetTo(), raft.SnapshotFailure)
		return
	}
	d := &departure{link: p.link, cluster: e.raftLog.Identity().Cluster, message: m, data: e.raftLog.NewOutgoing(m.GetSnapshot())}
	e.departures[d.link.Conn] = d
	e.sendPiece(d)
}

// sendPiece reads the snapshot's next piece from the disk and queues it. It runs again once the connection
// has taken that piece, so only one piece is in memory at a time.
func (e *Engine) sendPiece(d *departure) {
	if e.departures[d.link.Conn] != d {
		return
	}
	d.data.Read(cmp.Or(e.Env.Sizes.Part, pieceSize), func(piece []byte, left int64, err error) {
		if err == nil && !d.begun {
			err = d.link.beginSnapshot(d.cluster, d.message, int64(len(piece))+left)
			d.begun = err == nil
		}
		switch {
		case err != nil:
			if e.endDeparture(d.link.Conn, raft.SnapshotFailure); d.begun {
				d.link.Close(err) // Only closing the link can cancel a partly sent message.
			}
		case left > 0:
			d.link.queueSnapshot(piece, func() { e.Env.Go(func() { e.handle(func() { e.sendPiece(d) }) }) })
		default:
			d.link.queueSnapshot(piece, nil)
			d.link.endSnapshot()
			d.data.Close()
			d.link.snapshots++
			d.mark = binary.AppendUvarint(nil, d.link.snapshots)
		}
	})
}

// addMark returns m, with the departure's mark if m is a Raft heartbeat behind a snapshot.
func (e *Engine) addMark(l *link, m *pb.Message) *pb.Message {
	if d := e.departures[l.Conn]; d != nil && m.GetType() == pb.MsgHeartbeat {
		m.Context = d.mark
	}
	return m
}

// takeMark removes the mark from an answer to a Raft heartbeat, and ends the departure that has it.
func (e *Engine) takeMark(l *link, m *pb.Message) {
	if m.GetType() != pb.MsgHeartbeatResp || len(m.GetContext()) == 0 {
		return
	}

	if d := e.departures[l.Conn]; d != nil && bytes.Equal(d.mark, m.GetContext()) {
		e.endDeparture(l.Conn, raft.SnapshotFinish)
	}
	m.Context = nil
}

func (e *Engine) endDeparture(conn peer.Conn, status raft.SnapshotStatus) {
	if d := e.departures[conn]; d != nil {
		delete(e.departures, conn)
		if d.isReading() {
			d.data.Close()
		}
		e.raft.ReportSnapshot(d.message.GetTo(), status)
	}
}

// arrival is a snapshot that this node is receiving from a peer and loading into its tables.
type arrival struct {
	link *link
	term uint64
	data *raftlog.Incoming
	// heard is when the latest part arrived. complete reports whether the transfer has ended, with the
	// last part or with an invalid one.
	heard    lockcore.Instant
	complete bool
}

// admitSnapshot returns the arrival to which a part of a snapshot belongs, and begins one for a first
// part. It returns nil if the node cannot accept the snapshot now. The leader's next probe then fails, and
// the leader sends another snapshot.
func (e *Engine) admitSnapshot(p *peerState, r Received) *arrival {
	if r.First && e.admits(p, r) && r.Message.GetTerm() >= e.term && !e.leaveRequested {
		e.endArrival()
		if data := e.raftLog.BeginIncoming(); data != nil {
			e.arrival = &arrival{link: p.link, term: r.Message.GetTerm(), data: data}
		}
	}
	if e.arrival == nil || e.arrival.link != p.link {
		return nil
	}
	e.arrival.heard = e.now
	return e.arrival
}

// loadSnapshot loads one part into the tables without holding the mutex. After the last part, it passes
// the snapshot's message to Raft.
func (e *Engine) loadSnapshot(a *arrival, r Received) error {
	err := a.data.Add(r.Data)
	if err == nil && !r.Last {
		return nil
	}
	e.handleChange(func() {
		p := e.peerOn(a.link.Conn)
		if e.arrival != a || p == nil {
			return
		}
		if a.complete = true; err == nil {
			r.Message.Snapshot, err = a.data.Finish()
		}
		if err == nil {
			e.receiveRaft(p, r)
		}
	})
	if err != nil {
		return fmt.Errorf("%w: the peer's snapshot: %w", oplog.ErrMalformed, err)
	}
	return nil
}

// installSnapshot stores a snapshot that Raft has accepted. The first one replaces the copy that this node
// has brought along. Only a founding merges, so a node that comes later reports the locks that only it had.
func (e *Engine) installSnapshot(m *pb.Message) {
	own := e.raftLog.State().Descent
	e.raftLog.Append(m)
	if own.LosesLocksTo(e.raftLog.State().Descent) {
		e.Store.Doubts.ReportLoss("the quorum was founded without some locks that only this node had")
	}
	e.membersChanged()
}

// evaluateArrival ends an arrival that Raft has handled, or that cannot succeed any more.
func (e *Engine) evaluateArrival() {
	switch a := e.arrival; {
	case a == nil:
	case a.complete || a.term < e.term || e.peerOn(a.link.Conn) == nil:
		e.endArrival()
	case e.now.Since(a.heard) >= e.timeout():
		a.link.Close(errSnapshotStalled)
		e.endArrival()
	}
}

func (e *Engine) endArrival() {
	if e.arrival != nil {
		e.arrival = nil
		e.raftLog.EndIncoming()
	}
}
