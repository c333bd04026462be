package quorum

import (
	"bytes"
	"encoding/binary"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// A snapshot has the same bytes as any other message, but neither side holds all of them at once:
//
//	cluster | type, to, from, term | snapshot: length | data: length | the data … | metadata
//
// These are the numbers of the fields in the library's encoding.
const (
	fieldType     = 1 // of a message
	fieldSnapshot = 9 // of a message
	fieldData     = 1 // of a snapshot
)

var snapshotStart = protowire.AppendVarint(protowire.AppendTag(nil, fieldType, protowire.VarintType), uint64(pb.MsgSnap))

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

// incomingSnapshot is a snapshot whose data are arriving.
type incomingSnapshot struct {
	cluster uint64
	head    *pb.Message
	// left counts the bytes of data that have not arrived.
	left uint64
}

// cutSnapshotHead returns nil unless data begin with a snapshot's message, up to the start of its data.
func cutSnapshotHead(data []byte) (s *incomingSnapshot, rest []byte) {
	if len(data) < clusterSize || !bytes.HasPrefix(data[clusterSize:], snapshotStart) {
		return nil, nil
	}
	rest = data[clusterSize:]
	for {
		_, kind, n := protowire.ConsumeField(rest)
		if n < 0 || kind != protowire.VarintType {
			break
		}
		rest = rest[n:]
	}
	s = &incomingSnapshot{cluster: binary.BigEndian.Uint64(data), head: new(pb.Message)}
	if proto.Unmarshal(data[clusterSize:len(data)-len(rest)], s.head) != nil || s.head.GetType() != pb.MsgSnap || s.head.GetTerm() == 0 {
		return nil, nil
	}
	for _, want := range [...]protowire.Number{fieldSnapshot, fieldData} {
		field, kind, n := protowire.ConsumeTag(rest)
		if n < 0 || field != want || kind != protowire.BytesType {
			return nil, nil
		}
		rest = rest[n:]
		if s.left, n = protowire.ConsumeVarint(rest); n < 0 {
			return nil, nil
		}
		rest = rest[n:]
	}
	return s, rest
}

// receiveSnapshot skips the metadata after the data, because the data begin with the same facts.
func (d *Decoder) receiveSnapshot(data []byte, first, last bool) (Received, error) {
	s := d.receiving
	data = data[:min(uint64(len(data)), s.left)]
	if s.left -= uint64(len(data)); last {
		d.receiving = nil
	}
	if last && s.left > 0 {
		return Received{}, fmt.Errorf("%w: a snapshot lacks %d bytes", oplog.ErrMalformed, s.left)
	}
	return Received{Cluster: s.cluster, Message: s.head, Data: data, First: first, Last: last}, nil
}
