package quorum

import (
	"cmp"
	"encoding/binary"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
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

// flush sends the frames that were added. It must not be called from Pull.
func (l *link) flush() {
	if l.unsent {
		l.unsent = false
		l.Send()
	}
}

// outgoingSnapshot is a snapshot whose data are being queued.
type outgoingSnapshot struct {
	// tail follows the data.
	tail []byte
	// behind has the frames of later Raft messages, which must not come between its parts.
	behind []byte
}

// beginSnapshot adds the start of a [pb.MsgSnap] whose size bytes of data follow by QueueSnapshot. Until
// EndSnapshot, control messages pass it and Raft messages wait.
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

// queueSnapshot adds the next data of the snapshot. Unless drained is nil, Pull calls it once the
// connection has taken them. It must not block.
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
