package store

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/journal"
)

// With journal on, only the reply to a decision about a long lease waits for the disk. So a power loss takes only
// short leases, and the next start waits until they have expired. The sync runs beside the writes, and so does a save
// of the manifest that the lease needs, so that they delay no other reply.

// unsyncedLease returns the value for the manifest's UnsyncedLease.
func (r *Recorder) unsyncedLease() time.Duration {
	if !r.isConfigured() {
		return 0
	}
	return shards.MaxUnsyncedLease
}

// noteLongDecision takes an effect about a long lease, and those after it. The caller holds the shard's mutex, and has
// recorded the decision. So a write that is under way may still collect it, and otherwise the next one does.
func (r *Recorder) noteLongDecision(effects []lockcore.Effect) {
	if !r.syncsLong.Load() {
		return
	}

	// In a pipeline, an earlier decision of the same write has usually noted as much, and the mutex would cost 2%.
	// A lease is noted before its write, so the order of these reads matters.
	cancels := effects[len(effects)-1].Kind == lockcore.Cancelled
	if !cancels && r.longWrite.Load() > r.begun.Load() && effects[0].Term <= r.longest.lastUnsynced.value() {
		return
	}

	r.longest.mu.Lock()
	defer r.longest.mu.Unlock()
	write := r.begun.Load() + 1
	r.longest.noteUnsynced(write, effects[0].Term)
	r.longWrite.Store(write)
	if cancels {
		r.cancelWrite.Store(write)
	}
}

// SyncFor returns the number of the write that must be on the disk before the reply to an effect leaves, or 0. Call
// it after NoteLeases, and only if [shards.MayNeedSync].
func (r *Recorder) SyncFor(e *lockcore.Effect) (write uint64) {
	if shards.ConcernsLongLease(e) {
		return r.longWrite.Load()
	}
	return r.cancelWrite.Load()
}

// Synced reports whether SyncUpTo would return at once.
func (r *Recorder) Synced(write uint64) bool { return r.synced.Load() >= write }

// SyncUpTo is like CommitUpTo, and also waits until the disk has the write, and the manifest covers its leases. One
// sync serves all decisions so far.
func (r *Recorder) SyncUpTo(write uint64) (ok bool) {
	if r.Synced(write) {
		return r.mayReply()
	}

	r.env.AwaitLock(&r.syncMu)
	defer r.syncMu.Unlock()
	if !r.Synced(write) {
		write = max(write, r.NextWrite())
		if !r.CommitUpTo(write) {
			return false
		}
		r.syncWrites(write)
		r.synced.Store(write)
	}
	return r.mayReply()
}

// syncWrites puts the writes up to the given one on the disk, and makes the manifest describe them. If that fails, it
// calls the journal incomplete. Files that are closed need no sync, because one of the two has happened before. The
// caller holds syncMu.
func (r *Recorder) syncWrites(write uint64) {
	run, sizes, pending := r.pendingSyncs()
	err := r.runSyncs(pending)
	hasGrown := false
	r.inRun(run, func() {
		if r.check(err) {
			r.longest.noteSynced(write)
			hasGrown = r.noteSyncedSizes(sizes)
		}
	})
	if !hasGrown && !r.hasUnsavedLease() {
		return
	}

	if err := r.saveLongestLease(); err != nil {
		r.env.AwaitLock(&r.writeMu)
		defer r.writeMu.Unlock()
		if r.countsLeases() { // Otherwise the recorder has been closed meanwhile.
			r.check(err)
		}
	}
}

func (r *Recorder) pendingSyncs() (run uint64, sizes journal.Sizes, pending []journal.PendingSync) {
	r.env.AwaitLock(&r.writeMu)
	defer r.writeMu.Unlock()
	if r.filesRun == 0 {
		return 0, sizes, nil
	}
	return r.filesRun, r.files.Sizes(), r.files.PendingSyncs()
}

func (r *Recorder) runSyncs(pending []journal.PendingSync) error {
	for _, sync := range pending {
		r.syncing.begin()
		err := sync.Run()
		r.syncing.end()
		if err != nil {
			return err
		}
	}
	return nil
}

// inRun calls f under writeMu, unless the files of the run have been closed.
func (r *Recorder) inRun(run uint64, f func()) {
	r.env.AwaitLock(&r.writeMu)
	defer r.writeMu.Unlock()
	if run != 0 && r.filesRun == run {
		f()
	}
}

// noteSyncedSizes takes the sizes of the segments at their last sync, and reports whether the manifest on the disk has
// others. The caller holds writeMu.
//
// A segment grows without a sync, so a power loss can leave its new space invalid. The next start can tell that from
// damage to a long lease only because no reply about one leaves before the manifest's sizes include it.
func (r *Recorder) noteSyncedSizes(sizes journal.Sizes) (unsaved bool) {
	if !r.cached {
		return false
	}

	now := r.files.Sizes() // A compaction may have trimmed them since.
	sizes = journal.Sizes{min(sizes[0], now[0]), min(sizes[1], now[1])}
	if r.manifest.get().SyncedSizes != sizes { // This follows every sync, and a change compares the whole manifest.
		r.manifest.change(func(m *manifest) { m.SyncedSizes = sizes })
	}
	saved, _ := r.manifest.onDisk()
	return saved.SyncedSizes != sizes
}
