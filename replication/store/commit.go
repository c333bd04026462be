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
	if r.env.Options().Journal != config.JournalFsync && !r.overfull.Load() {
		return false
	}
	_, behind := r.backlog()
	return behind
}

// Commit returns once the decisions so far are in the journal, or the journal has failed. Call it
// before a reply leaves, and never under a shard's mutex.
func (r *Recorder) Commit() {
	if upTo, behind := r.backlog(); behind && !r.write(upTo, false) {
		r.compact()
		r.write(upTo, true)
	}
}

func (r *Recorder) backlog() (recorded uint64, behind bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.recorded, r.written < r.recorded || r.unopened
}

// write writes the batch, unless another goroutine has written the entries up to upTo meanwhile. It
// returns false if a compaction must come first, unless the caller has compacted already.
func (r *Recorder) write(upTo uint64, compacted bool) (done bool) {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if !r.open() {
		return true
	}
	if !compacted && (r.overfull.Load() || r.syncs() && !r.hasSnapshot) {
		return false
	}
	r.check(r.writeBatch(upTo))
	return true
}

func (r *Recorder) syncs() bool { return r.env.Options().Journal == config.JournalFsync }

// open prepares the files for the current run, and reports whether they can be written. The caller
// holds writeMu.
func (r *Recorder) open() bool {
	r.mu.Lock()
	run, unopened := r.run, r.unopened
	r.mu.Unlock()
	if unopened && r.check(r.removeFiles()) {
		r.restartFiles(run, false)
	}
	return r.filesRun == run && run != 0
}

func (r *Recorder) restartFiles(run uint64, inherited bool) {
	if !r.check(r.files.Restart()) {
		return
	}
	r.filesRun, r.hasSnapshot, r.inherited = run, false, inherited
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unopened = r.unopened && r.run != run
}

// everything makes writeBatch write even an empty batch, for the sake of its stamp.
const everything = math.MaxUint64

// writeBatch is the body of write, for open files.
func (r *Recorder) writeBatch(upTo uint64) error {
	batch, recorded := r.takeBatch(upTo)
	if batch == nil {
		return nil
	}
	err := r.files.Append(batch)
	if err == nil && r.syncs() {
		err = r.files.Sync()
	}
	if r.spare = batch; cap(batch) > maxIdleBatch {
		r.spare = nil
	}
	if err != nil {
		return err
	}
	r.checkSize()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written = max(r.written, recorded)
	return nil
}

// takeBatch returns the stamped batch and the number of its last entry, or nil if the entries up to
// upTo are written.
func (r *Recorder) takeBatch(upTo uint64) (batch []byte, recorded uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.written >= upTo || r.run != r.filesRun {
		return nil, 0
	}
	batch, r.batch = r.batch, newBatch(r.spare)
	r.stamp().put(batch[batchStampAt:])
	return batch, r.recorded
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
	defer r.writeMu.Unlock()
	old := r.bounds
	if r.bounds = b; b == old || !r.open() || r.inherited {
		return
	}
	widens := b.next > old.next
	if widens && !r.check(r.writeBatch(everything)) {
		return
	}
	if r.check(r.files.Append(b.appendTo(journal.NewRecord(nil)))) && (widens || r.syncs()) {
		r.check(r.files.Sync())
	}
}
