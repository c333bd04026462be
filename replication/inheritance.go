package replication

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// decisionsMessage is a part of what a node remembers for latecomers. One that hands off sends it
// to its successor before the offer.
type decisionsMessage struct {
	First  uint64 `json:"First"`
	Oldest uint64 `json:"Oldest"`
	Shard  uint   `json:"Shard"`
	// For is how long the sender has remembered.
	For time.Duration `json:"For,omitempty"`
	// Decided has eight bytes for each decision.
	Decided []byte `json:"Decided,omitempty"`
}

const (
	// maxInherited is how many decisions are handed on: clients wait meanwhile. Of more the
	// successor learns nothing, and then it takes nothing up from latecomers.
	maxInherited = 1 << 14
	// decisionsEach is how many of them a message has.
	decisionsEach = 2 << 10
)

// bequeath sends the successor what this node remembers for latecomers. Nothing is decided
// meanwhile. It is called with control.mu held.
func (n *Node) bequeath(l *link) {
	late := &n.latecomers
	if !late.remembers.Load() || late.count.Load() > maxInherited {
		return
	}
	send := func(shard uint, decided []byte) {
		part := decisionsMessage{First: late.first, Oldest: late.oldest, For: n.now().Since(late.began), Shard: shard, Decided: decided}
		l.queue(oplog.AppendControl(nil, latecomerMessage{Decisions: &part}))
	}
	send(0, nil) // There may be none.
	for i := range uint(numShards) {
		for part := range slices.Chunk(n.shards[i].listDecided(), 8*decisionsEach) {
			send(i, part)
		}
	}
}

// listDecided returns what the shard remembers for latecomers, eight bytes each.
func (s *shard) listDecided() (list []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range s.decided {
		list = binary.BigEndian.AppendUint64(list, uint64(f))
	}
	return list
}

// isOffered takes in a part of what the active node remembers. An offer to hand off ends it.
func (l *link) isOffered(part *decisionsMessage) {
	if len(l.offered) < 1+numShards+maxInherited/decisionsEach {
		l.offered = append(l.offered, *part)
	}
}

// inherit has this node remember for latecomers what the one before it did. It is called when it
// takes over in a handoff, with control.mu held.
func (n *Node) inherit() {
	late := &n.latecomers
	parts := late.inherited
	late.inherited = nil
	if len(parts) == 0 {
		return
	}
	n.beginRemembering(parts[0].First, parts[0].Oldest)
	late.began -= lockcore.Instant(parts[0].For)
	for _, part := range parts {
		s := &n.shards[part.Shard%numShards]
		s.mu.Lock()
		for rest := part.Decided; len(rest) >= 8; rest = rest[8:] {
			s.rememberOne(fingerprint(binary.BigEndian.Uint64(rest)))
		}
		s.mu.Unlock()
	}
}
