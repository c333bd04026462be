package oplog

import (
	"cmp"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// MaxGeneration is the greatest generation accepted from a peer, also within tokens. A broken peer
// must not use up the range. The limit is above the greatest generation taken from a clock, because
// nodes count up from there.
const MaxGeneration = lockcore.MaxGeneration - 1<<23

// maxClockGeneration leaves room to count up from a generation that was taken from a clock.
const maxClockGeneration = MaxGeneration - 1<<23

// ClockGeneration returns the least generation that a node may begin at a wall time, in any mode. It
// keeps tokens growing when all nodes have lost their data, or were restored from a backup. It is 0
// for a time before 1970 or after 2241, which must be wrong.
func ClockGeneration(wall time.Time) uint64 {
	seconds := wall.Unix()
	if seconds < 0 || seconds > maxClockGeneration {
		return 0
	}
	return uint64(seconds)
}

// Position says how recent a copy of the locks is. Its JSON names are part of the peer protocol and
// must not change.
type Position struct {
	// Generation and Index identify the last entry at which the copy was complete. They are 0 if it
	// never was.
	Generation uint64 `json:"Generation"`
	Index      uint64 `json:"Number"`
	// LogID identifies that entry's log. The generation is not enough, because partitioned nodes
	// can choose the same one.
	LogID uint64 `json:"Reign,omitempty"`
	// SyncingGeneration is the generation that the copy is catching up to. SyncedShards is the
	// number of shards that it already has from that generation.
	SyncingGeneration uint64 `json:"Partial,omitempty"`
	SyncedShards      int    `json:"Shards,omitempty"`
}

// Before reports whether p is less recent than q.
func (p Position) Before(q Position) bool {
	return cmp.Or(
		cmp.Compare(p.Generation, q.Generation), cmp.Compare(p.Index, q.Index),
		cmp.Compare(p.SyncingGeneration, q.SyncingGeneration), cmp.Compare(p.SyncedShards, q.SyncedShards),
	) < 0
}
