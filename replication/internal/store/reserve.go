package store

import (
	"math"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/journal"
)

// The reserve is a file whose space takes the last snapshot, if the node stops on a full disk. Standbys
// keep one too, because they may take over first.

const (
	// spareBytes is the room for some thousand locks that are granted after the disk has filled.
	spareBytes = 224 << 10
	// reserveStep is added whenever the reserve grows, so that not every new lock costs a write.
	reserveStep = 32 << 10
	// snapshotOverhead exceeds the bytes of a snapshot without locks.
	snapshotOverhead = 4 << 10
)

// snapshotAtMost returns a size that no snapshot of the present locks exceeds, however they are renewed or
// age. It visits no lock. The caller must not hold mu.
func (r *Recorder) snapshotAtMost() int64 {
	size := int64(snapshotOverhead)
	for i := range shards.Count {
		r.shards.At(i).Replay(func(t *lockcore.Table) {
			size += int64(t.TextBytes()) + int64(t.Leases()+t.Waiting())*oplog.RecordOverhead
		})
	}
	return size
}

// reserve has the size of the file, and the range in which that should be.
type reserve struct{ size, least, most int64 }

// fit sets the range. The reserve shrinks only if the node has all locks, because a disk may not give the
// space back.
func (r *reserve) fit(snapshotBytes int64, hasAllLocks bool) {
	r.least = snapshotBytes + spareBytes
	r.most = math.MaxInt64
	if hasAllLocks {
		r.most = 2 * r.least
	}
}

// isReserveDue reports whether the reserve needs another size. The caller holds mu.
func (r *Recorder) isReserveDue() bool {
	return r.dir != nil && r.phase != closed && (r.reserve.size < r.reserve.least || r.reserve.size > r.reserve.most)
}

// resizeReserve leaves a failure to the next call, because the journal reports a full disk.
func (r *Recorder) resizeReserve() {
	r.mu.Lock()
	wanted, due := r.reserve, r.isReserveDue()
	r.mu.Unlock()
	if !due {
		return
	}

	size, err := journal.Reserve(r.dir, wanted.least+reserveStep, wanted.most)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.reserve.size = size
	}
}
