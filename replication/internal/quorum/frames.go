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

// On a link, a Raft message consists of the cluster's ID in eight bytes and the library's encoding of the
// message. These bytes are cut into frames: the last has the kind frameLast, and all others framePart. A
// node sends them only to a peer whose heartbeat says that it runs quorum replication.
const (
	framePart = 'r'
	frameLast = 'R'

	clusterSize = 8
	// partSize is small, because only a whole frame shows that its sender is alive. A frame that needs
	// longer than the failure timeout to cross a slow link would break that link at every attempt.
	partSize = 4 << 10
	// maxAssembled is the size of the largest message that the library can encode.
	maxAssembled = 2 << 30
	// maxIdleBuffer is the largest buffer that is kept for reuse.
	maxIdleBuffer = 1 << 20
)

// A snapshot is encoded like any other Raft message, but both sides stream it, so that neither holds all
// of its bytes in memory. The encoding is:
//
//	cluster | type, to, from, term | snapshot: length | data: length | the data … | metadata
//
// The constants are the numbers of these fields in the library's protocol buffers.
const (
	fieldType     = 1 // of a message
	fieldSnapshot = 9 // of a message
	fieldData     = 1 // of a snapshot
)

var snapshotStart = protowire.AppendVarint(protowire.AppendTag(nil, fieldType, protowire.VarintType), uint64(pb.MsgSnap))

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
	// Message is the Raft message. A [pb.MsgSnap] lacks its Snapshot field, and all of its parts share one
	// Message.
	Message *pb.Message
	// Data are the next bytes of the snapshot's data, and are valid as long as the frame. First and
	// Last report whether the snapshot begins and ends with this part.
	Data        []byte
	First, Last bool
}

// Receive decodes a frame. It returns an ordinary Raft message with the message's last frame, and a
// snapshot part by part. For any other frame, the result has no Message.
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

// isPeerMessage reports whether m is a valid message for one node to send to another. The library panics
// on some of the others. A snapshot is not valid here, because Receive returns snapshots part by part.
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

// incomingSnapshot is a snapshot whose data are arriving.
type incomingSnapshot struct {
	cluster uint64
	head    *pb.Message
	// left counts the bytes of data that have not arrived.
	left uint64
}

// cutSnapshotHead decodes a snapshot's message up to the start of its data, and returns the bytes after
// that point. It returns nil if data begin with another message, or end too early.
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

// receiveSnapshot returns the next part of a snapshot. It drops the metadata at the end, because the data
// begin with a state record that has the same facts.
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
