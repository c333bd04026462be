package logship

import (
	"sync"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Link is a connection to a peer with its pending output.
type Link struct {
	peer.Conn
	// HeardAt is when the peer's last frame arrived.
	HeardAt lockcore.Instant
	// copyLimit is the memory that the peer has for a copy; 0 means no limit.
	copyLimit int64

	// mu guards the output, which the connection's writer pulls.
	mu     sync.Mutex
	queued []byte
	ack    oplog.AckFrame
	ackDue bool
	// follower is nil unless the peer has joined or fetches. The Sender may read it without mu.
	follower *follower
}

// maxIdleBuffer is the largest queue buffer that is kept for reuse.
const maxIdleBuffer = 16 << 10

// Queue sends a frame ahead of log entries and snapshots.
func (l *Link) Queue(frame []byte) {
	l.mu.Lock()
	l.queued = peer.AppendFrame(l.queued, frame)
	l.mu.Unlock()
	l.Wake()
}

// QueueControl sends a JSON control message.
func (l *Link) QueueControl(message any) { l.Queue(oplog.AppendControl(nil, message)) }

// CopyLimit returns the bytes that the peer has for a copy; 0 means no limit.
func (l *Link) CopyLimit() int64 { return l.copyLimit }

// InSync reports whether the peer follows this node and has all locks.
func (l *Link) InSync() bool { return l.follower != nil && l.follower.is(inSync) }

func (l *Link) setFollower(f *follower) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.follower = f
}

// appendQueued moves the queued frames and the latest acknowledgement to buf. The caller holds mu.
func (l *Link) appendQueued(buf []byte) []byte {
	buf = append(buf, l.queued...)
	if l.queued = l.queued[:0]; cap(l.queued) > maxIdleBuffer {
		l.queued = nil
	}
	if l.ackDue {
		l.ackDue = false
		buf = peer.EndFrame(oplog.AppendAck(peer.BeginFrame(buf), l.ack), len(buf))
	}
	return buf
}
