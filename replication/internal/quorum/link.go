package quorum

import (
	"cmp"
	"encoding/binary"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// link queues the frames for one peer's connection, and decodes the frames from it. The caller holds the
// engine's mutex for every method except pull and Receive.
type link struct {
	peer.Conn
	agreement engine.PeerAgreement
	// partLimit overrides partSize in tests, unless it is 0.
	partLimit int
	// greeted reports whether a heartbeat has arrived on this link.
	greeted bool
	// offered is the peer's last offer of its locks, and sentOffer this node's.
	offered, sentOffer copies.Descent
	// gathered is nil unless this node has asked for the peer's locks. owesLocks reports whether the peer
	// has asked for this node's, and still waits.
	gathered  *gathered
	owesLocks bool
	// Only the connection's reader uses Decoder.
	Decoder
	// encoded is the buffer for an outgoing message.
	encoded []byte
	// snapshots counts the snapshots that were queued whole.
	snapshots uint64
	// unsent reports whether frames were queued since the last flush.
	unsent bool

	mu sync.Mutex
	// queued[pulled:] holds the frames that the connection has not pulled yet.
	queued []byte
	pulled int
	// sending is nil unless a snapshot is being queued. Changing it needs both the engine's mutex and mu,
	// so either one is enough to read it.
	sending *outgoingSnapshot
	// drained is called once, when the connection has pulled the last queued frame. It may be nil.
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

// queueFrame adds a frame that begins with its kind.
func (l *link) queueFrame(frame []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued = peer.EndFrame(append(peer.BeginFrame(l.queued), frame...), len(l.queued))
	l.unsent = true
}

// queueRaft adds a Raft message of the given cluster. Use beginSnapshot for a snapshot.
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
		if cap(l.queued) > maxIdleBuffer && l.sending == nil { // During a snapshot, the next piece reuses the buffer.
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

// flush tells the connection to pull the frames that were queued. It must not be called from pull.
func (l *link) flush() {
	if l.unsent {
		l.unsent = false
		l.Send()
	}
}

// outgoingSnapshot is a snapshot whose data are being queued.
type outgoingSnapshot struct {
	// tail is the encoded metadata, which follows the data.
	tail []byte
	// behind holds the frames of later Raft messages until the snapshot ends, because the frames of two
	// messages must not mix.
	behind []byte
}

// beginSnapshot queues the start of a [pb.MsgSnap] with size bytes of data, which the caller then adds
// with queueSnapshot. Until endSnapshot, the link still sends control messages, but holds back other Raft
// messages.
func (l *link) beginSnapshot(cluster uint64, m *pb.Message, size int64) error {
	tail, err := proto.Marshal(&pb.Snapshot{Metadata: m.GetSnapshot().GetMetadata()})
	if err != nil {
		return err
	}
	head, err := encode(nil, cluster, &pb.Message{Type: m.Type, To: m.To, From: m.From, Term: m.Term})
	if err != nil {
		return err
	}
	dataHead := appendFieldHead(nil, fieldData, size)
	head = append(appendFieldHead(head, fieldSnapshot, int64(len(dataHead)+len(tail))+size), dataHead...)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued, l.sending = l.appendFrames(l.queued, head, framePart), &outgoingSnapshot{tail: tail}
	return nil
}

func appendFieldHead(buf []byte, field protowire.Number, size int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(buf, field, protowire.BytesType), uint64(size))
}

// queueSnapshot queues the next data of the snapshot. If drained is not nil, pull calls it once the
// connection has taken them. drained must not block.
func (l *link) queueSnapshot(data []byte, drained func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued, l.drained, l.unsent = l.appendFrames(l.queued, data, framePart), drained, true
}

// endSnapshot adds the end of the snapshot, and the messages that have waited for it.
func (l *link) endSnapshot() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued = append(l.appendFrames(l.queued, l.sending.tail, frameLast), l.sending.behind...)
	l.sending, l.unsent = nil, true
}
