package oplog

import "github.com/caddylock/caddylock/lockcore"

// MaxGeneration is the greatest generation that a peer is believed, in tokens, too: a
// broken one must not use up the range for ever. It is more than what a clock is believed,
// for nodes count on from there.
const MaxGeneration = lockcore.MaxGeneration - 1<<23

// Position is how far a copy of the locks has got. Control messages hold it under these
// JSON names, so none may change.
type Position struct {
	// Generation and Number are those of the last entry of the last log that the
	// copy was complete in; 0 if it never was.
	Generation uint64 `json:"Generation"`
	Index      uint64 `json:"Number"`
	// Reign names that log. A generation does not: two nodes that do not hear each
	// other can have the same.
	LogID uint64 `json:"Reign,omitempty"`
	// Partial is the generation that the copy is on the way to, and Shards how
	// much of it has come: those are fresher than Generation says.
	SyncingGeneration uint64 `json:"Partial,omitempty"`
	SyncedShards      int    `json:"Shards,omitempty"`
}

// Before reports whether p is less of a copy than q: the other one lacks nothing
// that this one has, as far as numbers tell.
func (p Position) Before(q Position) bool {
	switch {
	case p.Generation != q.Generation:
		return p.Generation < q.Generation
	case p.Index != q.Index:
		return p.Index < q.Index
	case p.SyncingGeneration != q.SyncingGeneration:
		return p.SyncingGeneration < q.SyncingGeneration
	default:
		return p.SyncedShards < q.SyncedShards
	}
}
