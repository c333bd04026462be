package store

import (
	"math"

	"github.com/caddylock/caddylock/replication/journal"
)

// The reserve is a file whose space takes the last snapshot, if the node stops on a full disk. Standbys
// keep one too, because they may take over first. While the disk is full, the node refuses the holders that
// the reserve could not take.

const (
	// spareBytes is the room for some thousand locks that are granted after the disk has filled.
	spareBytes = 352 << 10
	// reserveStep is added whenever the reserve grows, so that not every new lock costs a write.
	reserveStep = 32 << 10
	// snapshotOverhead exceeds the bytes of a snapshot without locks.
	snapshotOverhead = 4 << 10
)

// snapshotAtMost returns a size that no snapshot of the present locks exceeds. The caller must not hold mu.
func (r *Recorder) snapshotAtMost() int64 {
	holders, waiters := r.shards.SavedSize()
	return snapshotOverhead + holders + waiters
}

// reserve has the size of the file, and the range in which that should be.
type reserve struct {
	size, least, most int64
	// stuck reports whether the disk was too full for the last growth. A last snapshot can then take room bytes.
	stuck bool
	room  int64
}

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

// checkReserve takes the size of a written batch. It lets the reserve keep up with a burst of grants, for which the
// housekeeping comes too late. The caller holds writeMu.
func (r *Recorder) checkReserve(batchBytes int) {
	r.unmeasured += batchBytes
	if r.unmeasured < spareBytes/4 {
		return
	}

	r.unmeasured = 0
	snapshotBytes := r.snapshotAtMost()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reserve.fit(snapshotBytes, false)
	if r.isReserveDue() {
		r.maintainSoon()
	}
}

// resizeReserve leaves a failure to the next call, because the journal reports a full disk.
func (r *Recorder) resizeReserve() {
	r.mu.Lock()
	wanted, due := r.reserve, r.isReserveDue()
	r.reserve.stuck = r.reserve.stuck && due
	r.mu.Unlock()
	if !due {
		return
	}

	size, err := journal.Reserve(r.dir, wanted.least+reserveStep, wanted.most)
	var room int64
	if journal.IsFull(err) {
		room = journal.Reserved(r.dir)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.reserve.stuck, r.reserve.room = journal.IsFull(err), room
	if err == nil {
		r.reserve.size = size
	}
}

// limitToReserve limits the holders while the disk is full. The caller must hold neither mu nor a shard's mutex.
func (r *Recorder) limitToReserve() {
	r.mu.Lock()
	reserve, isClosed := r.reserve, r.phase == closed
	r.mu.Unlock()
	journalErr := r.lastErr.Load()

	switch {
	case isClosed:
	case r.isPrivate():
		r.shards.LiftSizeLimit()
	case reserve.stuck:
		r.shards.LimitSize(reserve.room - snapshotOverhead)
	case journalErr != nil && journal.IsFull(*journalErr) && reserve.size > 0:
		r.shards.LimitSize(reserve.size - snapshotOverhead)
	default:
		r.shards.LiftSizeLimit()
	}
}
