// Package raftlink carries Raft messages over the links between peers.
package raftlink

import (
	"encoding/binary"
	"fmt"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/replication/agreement"
	"github.com/caddylock/caddylock/replication/logship"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
)

// A Raft message travels as the cluster's ID in eight bytes and the library's encoding, cut into
// frames. They go only to a peer whose heartbeat says that it runs quorum replication.
const (
	framePart = 'r'
	frameLast = 'R'

	partSize = 128 << 10
	// maxAssembled is the limit of the library's encoding.
	maxAssembled = 2 << 30
	// maxIdleBuffer is the largest buffer that is kept for reuse.
	maxIdleBuffer = 1 << 20
)

// Link is a connection to a peer. The caller serialises all methods except Pull.
type Link struct {
	logship.Conn
	Agreement agreement.Peer
	// Greeted reports whether a heartbeat has arrived on it.
	Greeted bool
	// parts collects an incoming message, and encoded is the buffer for an outgoing one.
	parts, encoded []byte
	// unsent reports whether the connection must be told of new frames.
	unsent bool

	mu sync.Mutex
	// queued[pulled:] are the frames that the connection has not pulled yet.
	queued []byte
	pulled int
}

// QueueControl adds a JSON control message.
func (l *Link) QueueControl(msg any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued, l.unsent = peer.EndFrame(oplog.AppendControl(peer.BeginFrame(l.queued), msg), len(l.queued)), true
}

// QueueRaft adds a Raft message of the given cluster.
func (l *Link) QueueRaft(cluster uint64, m *pb.Message) error {
	data, err := proto.MarshalOptions{}.MarshalAppend(binary.BigEndian.AppendUint64(l.encoded[:0], cluster), m)
	if err != nil {
		return err
	}
	if cap(data) <= maxIdleBuffer {
		l.encoded = data
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.unsent = true; len(data) > 0; {
		size, kind := len(data), byte(frameLast)
		if size > partSize {
			size, kind = partSize, framePart
		}
		l.queued = peer.EndFrame(append(append(peer.BeginFrame(l.queued), kind), data[:size]...), len(l.queued))
		data = data[size:]
	}
	return nil
}

// Pull moves about limit bytes of whole frames to buf.
func (l *Link) Pull(buf []byte, limit int) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	start := l.pulled
	for l.pulled < len(l.queued) && l.pulled-start < limit {
		l.pulled += 4 + int(binary.BigEndian.Uint32(l.queued[l.pulled:]))
	}
	buf = append(buf, l.queued[start:l.pulled]...)
	if rest := l.queued[l.pulled:]; len(rest) <= l.pulled {
		if cap(l.queued) > maxIdleBuffer {
			l.queued = nil
		}
		l.queued, l.pulled = append(l.queued[:0], rest...), 0
	}
	return buf
}

// isPeerMessage reports whether a node ever sends a message of this shape.
func isPeerMessage(m *pb.Message) bool {
	for i, entry := range m.GetEntries() {
		if entry.GetIndex() != m.GetIndex()+1+uint64(i) {
			return false
		}
	}
	switch m.GetType() {
	case pb.MsgApp, pb.MsgAppResp, pb.MsgVote, pb.MsgVoteResp, pb.MsgPreVote, pb.MsgPreVoteResp,
		pb.MsgSnap, pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgTimeoutNow:
		return m.GetTerm() != 0 && len(m.GetResponses()) == 0
	}
	return false
}

// Flush sends the frames that were added. It must not be called from Pull.
func (l *Link) Flush() {
	if l.unsent {
		l.unsent = false
		l.Send()
	}
}

// Receive decodes a frame. It returns no message for a frame of another kind, or for any part of a
// message but the last.
func (l *Link) Receive(frame []byte) (cluster uint64, m *pb.Message, err error) {
	kind, data := frame[0], frame[1:]
	switch {
	case kind != framePart && kind != frameLast:
		return 0, nil, nil
	case int64(len(l.parts)+len(data)) > maxAssembled:
		return 0, nil, fmt.Errorf("%w: a Raft message is too long", oplog.ErrMalformed)
	case kind == framePart:
		l.parts = append(l.parts, data...)
		return 0, nil, nil
	case l.parts != nil:
		data, l.parts = append(l.parts, data...), nil
	}
	m = new(pb.Message)
	if len(data) < 8 || proto.Unmarshal(data[8:], m) != nil || !isPeerMessage(m) {
		return 0, nil, fmt.Errorf("%w: invalid Raft message", oplog.ErrMalformed)
	}
	return binary.BigEndian.Uint64(data), m, nil
}
