package store

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/journal"
)

// With journal on, only the reply to a decision about a long lease waits for the disk. So a power loss takes only
// short leases, and the next start waits until they have expired. The sync runs beside the writes, so that it
// delays no other reply.

// maxUnsyncedLease is the longest lease that is not long. It bounds the wait after a power loss.
const maxUnsyncedLease = time.Minute

// concernsLongLease reports whether an effect begins, renews, shortens or releases a long lease. A lost release
// would keep the key from its next holders for that long.
func concernsLongLease(e *lockcore.Effect) bool {
	changesLease := e.Kind == lockcore.Released || e.Kind == lockcore.Kept
	return e.Term > maxUnsyncedLease || (changesLease && e.Wait > maxUnsyncedLease)
}

// unsyncedLease returns the value for the manifest's UnsyncedLease.
func (r *Recorder) unsyncedLease() time.Duration {
	if !r.isConfigured() {
		return 0
	}
	return maxUnsyncedLease
}

// noteLongDecision raises longWrite. The caller holds the shard's mutex, and has recorded the decision. So a write
// that is under way may still collect it, and otherwise the next one does.
func (r *Recorder) noteLongDecision() {
	if !r.syncsLong.Load() {
		return
	}
	write := r.begun.Load() + 1
	for old := r.longWrite.Load(); write > old; old = r.longWrite.Load() {
		r.longWrite.CompareAndSwap(old, write)
	}
}

// SyncFor returns the number of the write that must be on the disk before the reply to an effect leaves, or 0. Call
// it after NoteLeases. The reply to a cancel does not show whether the cancel has released a long lease.
func (r *Recorder) SyncFor(e *lockcore.Effect) (write uint64) {
	if concernsLongLease(e) || e.Kind == lockcore.Cancelled {
		return r.longWrite.Load()
	}
	return 0
}

// Synced reports whether SyncUpTo would return at once.
func (r *Recorder) Synced(write uint64) bool { return r.synced.Load() >= write }

// SyncUpTo is like CommitUpTo, and also waits until the disk has the write. One sync serves all decisions so far.
func (r *Recorder) SyncUpTo(write uint64) (ok bool) {
	if r.Synced(write) {
		return !r.stale.Load()
	}

	r.env.AwaitLock(&r.syncMu)
	defer r.syncMu.Unlock()
	if !r.Synced(write) {
		write = max(write, r.NextWrite())
		if !r.CommitUpTo(write) {
			return false
		}
		r.syncFiles()
		r.synced.Store(write)
	}
	return !r.stale.Load()
}

// syncFiles puts the finished writes on the disk, or calls the journal incomplete. Files that are closed need
// nothing, because one of the two has happened before. The caller holds syncMu.
func (r *Recorder) syncFiles() {
	run, pending := r.pendingSyncs()
	for _, sync := range pending {
		r.syncing.begin()
		err := sync.Run()
		r.syncing.end()
		if err != nil {
			r.failRun(run, err)
			return
		}
	}
}

func (r *Recorder) pendingSyncs() (run uint64, pending []journal.PendingSync) {
	r.env.AwaitLock(&r.writeMu)
	defer r.writeMu.Unlock()
	if r.filesRun == 0 {
		return 0, nil
	}
	return r.filesRun, r.files.PendingSyncs()
}

// failRun passes an error to check, unless the files of the run have been closed.
func (r *Recorder) failRun(run uint64, err error) {
	r.env.AwaitLock(&r.writeMu)
	defer r.writeMu.Unlock()
	if r.filesRun == run {
		r.check(err)
	}
}
