package store

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/replication/shards"
)

// Housekeep writes the decisions that no reply has waited for, such as expiries. It also retries a
// failed journal, and compacts one whose state has shrunk. It does not block.
func (r *Recorder) Housekeep() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.phase != deciding || !r.enabled() {
		return
	}
	if !r.recording.Load() && r.retryAt <= r.env.Now() {
		r.beginRun()
	}
	r.maintainSoon()
}

// Configure applies a change of the journal's mode.
func (r *Recorder) Configure() {
	r.discardIf(func() bool { return r.phase == deciding && !r.enabled() })
	r.Housekeep()
}

// maintainSoon runs maintain in the background. Even if the disk hangs, at most one goroutine works
// and one waits.
func (r *Recorder) maintainSoon() {
	if r.recording.Load() && r.maintenanceDue.CompareAndSwap(false, true) {
		r.env.Go(r.maintain)
	}
}

func (r *Recorder) maintain() {
	r.maintainMu.Lock()
	defer r.maintainMu.Unlock()
	r.maintenanceDue.Store(false)
	r.Commit()
	r.compact()
}

// checkSize starts a compaction when one is due. The caller holds writeMu.
func (r *Recorder) checkSize() {
	items := r.shards.Items()
	r.size.Store(r.files.Size() + r.budget.SnapshotBytes())
	r.overfull.Store(r.files.Appended() > r.budget.SegmentLimit(items))
	if !r.compacting && r.budget.Due(r.files, items) {
		r.maintainSoon()
	}
}

// startAfterRestart writes the first snapshot of this process. Until that is on the disk, the
// previous journal stays valid, so a node that crashes at every start loses nothing.
func (r *Recorder) startAfterRestart(b bounds) {
	r.discardIf(func() bool { return r.phase == activating && !r.enabled() })
	r.writeMu.Lock()
	r.mu.Lock()
	start := r.phase == activating
	if start {
		r.phase = deciding
		r.beginRun()
		start, r.unopened = r.unopened, false
	}
	run := r.run
	r.mu.Unlock()
	if start {
		r.bounds = b
		r.restartFiles(run, true)
	}
	r.writeMu.Unlock()
	r.compact()
}

// compact writes a snapshot if one is due. Decisions go on meanwhile, except in the shard that is
// being encoded.
func (r *Recorder) compact() {
	r.compactMu.Lock()
	defer r.compactMu.Unlock()
	snapshot, run := r.beginSnapshot()
	if snapshot == nil {
		return
	}
	items := AddShards(snapshot, r.shards, r.env, func(int) uint64 {
		recorded, _ := r.backlog()
		return recorded
	})
	_ = snapshot.Finish() // Commit returns the error.
	current, err := r.commitSnapshot(snapshot, run)
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if r.compacting = false; current && r.filesRun == run && r.check(err) {
		r.noteSnapshot(snapshot.Size(), items)
	}
}

// beginSnapshot ends the current epoch, unless that has no snapshot yet. It returns nil if no
// snapshot is due.
func (r *Recorder) beginSnapshot() (snapshot *journal.Snapshot, run uint64) {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if !r.recording.Load() || !r.open() || r.hasSnapshot && !r.budget.Due(r.files, r.shards.Items()) {
		return nil, 0
	}
	if r.hasSnapshot && !r.check(r.rotate()) {
		return nil, 0
	}
	r.compacting = true
	snapshot = r.files.NewSnapshot()
	r.mu.Lock()
	h := head{stamp: r.stamp(), entries: r.epochStart}
	r.mu.Unlock()
	snapshot.Add(h.appendTo(journal.NewRecord(nil)))
	snapshot.Add(r.bounds.appendTo(journal.NewRecord(nil)))
	return snapshot, r.filesRun
}

func (r *Recorder) rotate() error {
	err := r.writeBatch(everything)
	if err == nil {
		err = r.files.Rotate()
	}
	if err == nil && r.syncs() {
		err = r.files.Sync()
	}
	r.overfull.Store(false)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.epochStart = r.written
	return err
}

// commitSnapshot drops a snapshot that may include another node's locks. The commit waits for the disk,
// so it runs without writeMu.
func (r *Recorder) commitSnapshot(snapshot *journal.Snapshot, run uint64) (current bool, err error) {
	r.dirMu.Lock()
	defer r.dirMu.Unlock()
	r.mu.Lock()
	current = r.run == run && r.phase == deciding
	r.mu.Unlock()
	if !current {
		snapshot.Abandon()
		return false, nil
	}
	return true, snapshot.Commit()
}

// noteSnapshot frees the space that a committed snapshot has made unnecessary. The caller holds writeMu.
func (r *Recorder) noteSnapshot(size int64, items int) {
	r.budget.NoteSnapshot(size, items)
	if !r.check(r.files.Trim(r.budget.SegmentLimit(items))) {
		return
	}
	r.hasSnapshot, r.inherited = true, false
	r.checkSize()
	if r.lastErr.Swap(nil) != nil {
		r.env.Log().Info("the journal can be written again", zap.String("event", "journal-resumed"))
	}
}

// clock is the part of a node's environment that AddShards needs.
type clock interface{ Now() lockcore.Instant }

// AddShards adds one shard after the other to a snapshot, and returns the number of holders and
// waiters. mark runs under the shard's mutex, and returns the number of entries that it reflects.
func AddShards(snapshot *journal.Snapshot, set *shards.Set, c clock, mark func(shard int) uint64) (items int) {
	var record []byte
	for i := range shards.Count {
		set.At(i).With(c.Now(), func(t *lockcore.Table, at lockcore.Instant) {
			record = appendShard(journal.NewRecord(record), ShardImage{Shard: i, At: at, Entries: mark(i)}, t)
			items += t.Leases() + t.Waiting()
		})
		snapshot.Add(record)
	}
	return items
}
