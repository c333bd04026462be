package store

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/shards"
)

// LoadShard fills an empty shard with the record that [AddShards] wrote for it, and returns the number
// of entries that it reflects.
func LoadShard(shard *shards.Shard, record []byte, owners *oplog.Owners) (mark uint64, err error) {
	v, locks, err := numbers(record, kindShard, 3)
	if err != nil || v[0] != uint64(shard.Index()) {
		return 0, errBadRecord
	}
	at := lockcore.Instant(v[1])
	shard.Replay(func(t *lockcore.Table) {
		err = oplog.ReadRecords(locks, owners,
			func(h *lockcore.Held) error { return t.RestoreHeld(at, h) },
			func(w *lockcore.Waiting) error { return t.FollowQueue(at, w) })
	})
	return v[2], err
}
