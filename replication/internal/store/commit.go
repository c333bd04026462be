package store

import (
	"math"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/journal"
)

// maxIdleBatch is the largest buffer of entries that is kept for reuse.
const maxIdleBatch = 1 << 20

// CommitWaits reports whether Commit would wait for the disk, and not only for the system's cache.
func (r *Recorder) CommitWaits() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unopened || r.written < r.recorded && (r.mode == config.JournalFsync || r.overfull.Load() || r.writeMu.hangs())
}

// Commit waits until the decisions so far are in the journal, or until the disk has no journal that
// lacks them. It returns false if neither is possible. Their replies must not leave then. Never call
// it under a shard's mutex.
func (r *Recorder) Commit() (ok bool) {
	upTo, behind := r.backlog()
	for compacted := false; behind && !r.write(upTo, compacted); compacted = true {
		if !r.compact() {
			return false
		}
	}
	return !r.stale.Load()
}

func (r *Recorder) backlog() (recorded uint64, behind bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.recorded, r.written < r.recorded || r.unopened
}

// write writes the batch, unless another goroutine has written the entries up to upTo meanwhile. It
// returns false if a snapshot must come first.
func (r *Recorder) write(upTo uint64, compacted bool) (done bool) {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if !compacted && r.overfull.Load() {
		return false
	}
	done, err := r.writeBatch(upTo)
	r.check(err)
	return done
}

// isOpen reports whether the files belong to the current run. The caller holds writeMu.
func (r *Recorder) isOpen() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.filesRun == r.run && r.run != 0
}

// everything makes writeBatch write even an empty batch, for the sake of its stamp.
const everything = math.MaxUint64

// writeBatch is the body of write. It returns false if the run has no snapshot yet.
func (r *Recorder) writeBatch(upTo uint64) (done bool, err error) {
	r.mu.Lock()
	if r.written >= upTo || r.run != r.filesRun {
		defer r.mu.Unlock()
		return !r.unopened, nil
	}
	batch, recorded := r.batch, r.recorded
	r.batch = newBatch(r.spare)
	r.stamp().put(batch[batchStampAt:])
	r.mu.Unlock()

	err = r.appendRecord(batch)
	if r.spare = batch; cap(batch) > maxIdleBatch {
		r.spare = nil
	}
	if err != nil {
		return true, err
	}
	r.checkSize()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written = max(r.written, recorded)
	return true, nil
}

func (r *Recorder) appendRecord(record []byte) error {
	if err := r.files.Append(record); err != nil || r.files.Lazy {
		return err
	}
	return r.files.Sync()
}

// stamp is later than all recorded decisions, so no restored lease ends early. The caller holds mu.
func (r *Recorder) stamp() stamp {
	r.notePosition()
	mono, wall := r.env.Clock()
	return stamp{r.shards.Time(lockcore.Instant(mono)), wall, r.position}
}

// noteBounds records the generation bounds under which the journal counts. A wider range is on the
// disk when it returns, so that the caller may store the new bound. It also records the position,
// because an idle node's generation can change.
func (r *Recorder) noteBounds(b bounds) {
	r.writeMu.Lock()
	old := r.bounds
	r.bounds = b
	r.writeMu.Unlock()
	if b == old {
		return
	}
	r.Commit() // The first snapshot may be due.
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if !r.isOpen() || b.next <= old.next {
		return
	}
	if _, err := r.writeBatch(everything); r.check(err) && r.check(r.files.Append(r.boundsRecord(r.unsyncedBoot()))) {
		r.check(r.files.Sync())
	}
}

func (r *Recorder) boundsRecord(unsyncedBoot uint64) []byte {
	return appendNumbers(r.bounds.appendTo(journal.NewRecord(nil)), unsyncedBoot)
}

// unsyncedBoot returns the machine's boot if the next records will not be synced, and otherwise 0.
func (r *Recorder) unsyncedBoot() uint64 {
	if r.files.Lazy {
		return r.env.Boot
	}
	return 0
}
