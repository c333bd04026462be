package replication

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
)

const (
	// partSize is about how many bytes of a shard go into a frame.
	partSize = 128 << 10
	// recordSize is more than the length of the longest record.
	recordSize = 4 << 10
)

// parts are the payloads of the frames that a shard is sent in. Their buffers are used
// again: a copy of a million locks must not leave as much garbage as it is long.
type parts struct {
	unsent [][]byte
	spare  [][]byte
}

func (p *parts) empty() bool { return len(p.unsent) == 0 }

// buffer returns one for a part.
func (p *parts) buffer() []byte {
	last := len(p.spare) - 1
	if last < 0 {
		return make([]byte, 0, partSize+recordSize)
	}
	buf := p.spare[last]
	p.spare = p.spare[:last]
	return buf[:0]
}

// send appends the next part, as a frame.
func (p *parts) send(buf []byte) []byte {
	part := p.unsent[0]
	p.unsent = p.unsent[1:]
	p.spare = append(p.spare, part)
	return peer.AppendFrame(buf, part)
}

// snapshot encodes the next shard that a standby gets. Nobody is answered about the
// shard's keys meanwhile.
func (n *Node) snapshot(s *standby) {
	sh := &n.shards[s.shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	head := oplog.SnapshotFrame{Generation: s.generation, Index: n.log.Last(), Shard: s.shard, First: true}
	if s.fetches {
		head.Index = s.position.Index
	}
	part := oplog.AppendSnapshotHead(s.parts.buffer(), &head)
	next := func() {
		if len(part) >= partSize {
			s.parts.unsent = append(s.parts.unsent, part)
			head.First = false
			part = oplog.AppendSnapshotHead(s.parts.buffer(), &head)
		}
	}
	sh.table.Snapshot(max(sh.latest, n.now()), func(h *lockcore.Held) {
		part = oplog.AppendHeld(part, h)
		next()
	}, func(w *lockcore.Waiting) {
		if w.Survives() {
			part = oplog.AppendWaiting(part, w)
			next()
		}
	})
	// The head of the last part is written anew, in the place of the old one: it is as
	// long.
	head.Last = true
	oplog.AppendSnapshotHead(part[:0], &head)
	s.parts.unsent = append(s.parts.unsent, part)
}
