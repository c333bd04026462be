// Package stream holds the type of the field Position in a node's status. The replication log
// itself is in package oplog.
package stream

import "github.com/caddylock/caddylock/replication/internal/oplog"

// Position says how far a copy of the locks has got. It is an [oplog.Position] under the field
// names of the public API: Number is the index, Reign the log ID, Partial the generation being
// loaded, and Shards the number of shards loaded.
type Position struct {
	Generation uint64 `json:"Generation"`
	Number     uint64 `json:"Number"`
	Reign      uint64 `json:"Reign,omitempty"`
	Partial    uint64 `json:"Partial,omitempty"`
	Shards     int    `json:"Shards,omitempty"`
}

// PositionOf converts a position in the log.
func PositionOf(p oplog.Position) Position {
	return Position{p.Generation, p.Index, p.LogID, p.SyncingGeneration, p.SyncedShards}
}

// Before reports whether the copy at p is less complete than the copy at q.
func (p Position) Before(q Position) bool { return p.inLog().Before(q.inLog()) }

func (p Position) inLog() oplog.Position {
	return oplog.Position{Generation: p.Generation, Index: p.Number, LogID: p.Reign, SyncingGeneration: p.Partial, SyncedShards: p.Shards}
}
