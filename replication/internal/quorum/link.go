package quorum

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// A Raft message travels as the cluster's ID in eight bytes and the library's encoding, cut into
// frames. They go only to a peer whose heartbeat says that it runs quorum replication.
const (
	framePart = 'r'
	frameLast = 'R'

	clusterSize = 8
	partSize    = 128 << 10
	// maxAssembled is the limit of the library's encoding.
	maxAssembled = 2 << 30
	// maxIdleBuffer is the largest buffer that is kept for reuse.
	maxIdleBuffer = 1 << 20
)

// link is a connection to a peer. The caller serialises all methods except Pull.
type link struct {
	engine.Conn
	agreement engine.PeerAgreement
	// partLimit replaces partSize, unless it is 0.
	partLimit int
	// greeted reports whether a heartbeat has arrived on it.
	greeted bool
	Decoder
	// encoded is the buffer for an outgoing message.
	encoded []byte
	// unsent reports whether the connection must be told of new frames.
	unsent bool

	mu sync.Mutex
	// queued[pulled:] are the frames that the connection has not pulled yet.
	queued []byte
	pulled int
	// sending is nil unless a snapshot is being queued. Only Pull needs mu to read it.
	sending *outgoingSnapshot
	// drained is called once no frame is queued. It may be nil.
	drained func()
}

// partSize returns the most bytes of a Raft message that one frame carries.
func (l *link) partSize() int { return cmp.Or(l.partLimit, partSize) }

// queueControl adds a JSON control message.
func (l *link) queueControl(msg any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued, l.unsent = peer.EndFrame(oplog.AppendControl(peer.BeginFrame(l.queued), msg), len(l.queued)), true
}

// queueRaft adds a Raft message of the given cluster. A snapshot needs BeginSnapshot instead.
func (l *link) queueRaft(cluster uint64, m *pb.Message) error {
	data, err := encode(l.encoded[:0], cluster, m)
	if err != nil {
		return err
	}
	if cap(data) <= maxIdleBuffer {
		l.encoded = data
	}
	if s := l.sending; s != nil {
		s.behind = l.appendFrames(s.behind, data, frameLast)
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued, l.unsent = l.appendFrames(l.queued, data, frameLast), true
	return nil
}

func encode(buf []byte, cluster uint64, m *pb.Message) ([]byte, error) {
	return proto.MarshalOptions{}.MarshalAppend(binary.BigEndian.AppendUint64(buf, cluster), m)
}

// appendFrames cuts data into frames. The last one has the given kind.
func (l *link) appendFrames(buf, data []byte, last byte) []byte {
	for len(data) > 0 {
		size, kind := len(data), last
		if size > l.partSize() {
			size, kind = l.partSize(), framePart
		}
		buf = peer.EndFrame(append(append(peer.BeginFrame(buf), kind), data[:size]...), len(buf))
		data = data[size:]
	}
	return buf
}

// pull moves about limit bytes of whole frames to buf.
func (l *link) pull(buf []byte, limit int) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	start := l.pulled
	for l.pulled < len(l.queued) && l.pulled-start < limit {
		l.pulled += 4 + int(binary.BigEndian.Uint32(l.queued[l.pulled:]))
	}
	buf = append(buf, l.queued[start:l.pulled]...)
	if rest := l.queued[l.pulled:]; len(rest) <= l.pulled {
		if cap(l.queued) > maxIdleBuffer && l.sending == nil { // The next piece of a snapshot reuses it.
			l.queued = nil
		}
		l.queued, l.pulled = append(l.queued[:0], rest...), 0
	}
	if l.drained != nil && len(l.queued) == 0 {
		l.drained()
		l.drained = nil
	}
	return buf
}

// isPeerMessage reports whether a node ever sends a message of this shape. A snapshot never
// arrives as a whole.
func isPeerMessage(m *pb.Message) bool {
	for i, entry := range m.GetEntries() {
		if entry.GetIndex() != m.GetIndex()+1+uint64(i) {
			return false
		}
	}
	switch m.GetType() {
	case pb.MsgApp, pb.MsgAppResp, pb.MsgVote, pb.MsgVoteResp, pb.MsgPreVote, pb.MsgPreVoteResp,
		pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgTimeoutNow:
		return m.GetTerm() != 0 && len(m.GetResponses()) == 0
	}
	return false
}

// flush sends the frames that were added. It must not be called from Pull.
func (l *link) flush() {
	if l.unsent {
		l.unsent = false
		l.Send()
	}
}

// Decoder assembles the Raft messages from the frames of one link. The simulator uses it too.
type Decoder struct {
	// parts collects the frames of an incomplete message.
	parts []byte
	// receiving is nil unless a snapshot is arriving.
	receiving *incomingSnapshot
}

// Received is a Raft message, or a part of a snapshot.
type Received struct {
	Cluster uint64
	// Message lacks the snapshot if it is a [pb.MsgSnap]. All parts have the same one.
	Message *pb.Message
	// Data are the next bytes of the snapshot's data, and are valid as long as the frame. First and
	// Last report whether the snapshot begins and ends with this part.
	Data        []byte
	First, Last bool
}

// Receive decodes a frame. It returns no message for a frame of another kind, or for any part of a
// message but the last. Only a snapshot is returned part by part.
func (d *Decoder) Receive(frame []byte) (Received, error) {
	kind, data := frame[0], frame[1:]
	switch {
	case kind != framePart && kind != frameLast:
		return Received{}, nil
	case d.receiving != nil:
		return d.receiveSnapshot(data, false, kind == frameLast)
	case int64(len(d.parts)+len(data)) > maxAssembled:
		return Received{}, fmt.Errorf("%w: a Raft message is too long", oplog.ErrMalformed)
	case kind == framePart || d.parts != nil:
		data, d.parts = append(d.parts, data...), nil
	}
	if s, rest := cutSnapshotHead(data); s != nil {
		d.receiving = s
		return d.receiveSnapshot(rest, true, kind == frameLast)
	}
	if kind == framePart {
		d.parts = data
		return Received{}, nil
	}
	m := new(pb.Message)
	if len(data) < clusterSize || proto.Unmarshal(data[clusterSize:], m) != nil || !isPeerMessage(m) {
		return Received{}, fmt.Errorf("%w: invalid Raft message", oplog.ErrMalformed)
	}
	return Received{Cluster: binary.BigEndian.Uint64(data), Message: m}, nil
}
