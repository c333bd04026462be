package store

import (
	"fmt"
	"time"

	"go.uber.org/zap"
)

// JournalStatus describes a node's journal.
type JournalStatus struct {
	// Mode is "on", "fsync" or "off".
	Mode string
	// Bytes is the size of its files. A standby has none, except with quorum replication.
	Bytes int64
	// Error is set while the journal cannot be written.
	Error string
	// Stalled reports whether the node grants nothing because of that: its disk hangs, or takes
	// neither the journal nor the manifest.
	Stalled bool
	// Replaced reports whether the cause of Error is other data, which has taken the place of the node's own.
	Replaced bool
	// Slow reports whether the node grants although a flush is overdue. Only replies about long leases wait for that.
	Slow bool
}

// Status returns the state of the journal. It does not wait for the disk.
func (r *Recorder) Status() JournalStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	status := JournalStatus{Mode: r.configuredMode().String(), Bytes: r.size.Load(), Stalled: r.Stalled()}
	status.Slow = !status.Stalled && r.flushIsOverdue()
	if r.hangs() {
		status.Error = HangText(r.dir.Path(""))
	} else if err := r.lastErr.Load(); err != nil {
		status.Error = (*err).Error()
	}
	return r.WithForeignData(status)
}

// WithForeignData adds to a status that the node's data is foreign, if that is so.
func (r *Recorder) WithForeignData(status JournalStatus) JournalStatus {
	if err := r.foreign.Load(); err != nil {
		status.Error, status.Replaced = (*err).Error(), true
		status.Stalled = status.Stalled || !r.isPrivate()
	}
	return status
}

// HangText describes a directory whose disk hangs.
func HangText(path string) string { return fmt.Sprintf("the disk of %s does not answer", path) }

// Stalled reports whether the disk keeps replies from leaving.
func (r *Recorder) Stalled() bool { return !r.mayReply() || r.hangs() }

// mayReply reports whether the next start would know of a decision that is written now, or know that it lacks some.
// A private node replies anyway.
func (r *Recorder) mayReply() bool { return (!r.stale.Load() && !r.HasForeignData()) || r.isPrivate() }

// hangs reports whether a write hangs, or a snapshot for which the next write has to wait. A flush that runs beside
// the writes counts only once it has outlasted the patience.
func (r *Recorder) hangs() bool {
	flushIsStuck := r.syncing.isStuck() || r.manifest.saveMu.isStuck()
	return r.writeMu.hangs() || flushIsStuck || (r.awaitsSnapshot() && r.compaction.hangs())
}

func (r *Recorder) awaitsSnapshot() bool { return r.overfull.Load() || r.unopened.Load() }

// flushIsOverdue reports whether a flush that runs beside the writes has exceeded the failure timeout.
func (r *Recorder) flushIsOverdue() bool { return r.syncing.hangs() || r.manifest.saveMu.hangs() }

// patience is how long a node goes on deciding while a single flush does not return. By default, a long lease cannot
// end within the three flushes that its reply may wait for.
func (r *Recorder) patience() time.Duration { return 10 * r.env.Options().FailureTimeout }

// snapshotTime is how long a healthy disk may take for each lock of a snapshot.
const snapshotTime = 20 * time.Microsecond

// watchDisk notices a call to the disk that takes longer than the failure timeout. The caller holds mu.
func (r *Recorder) watchDisk() {
	now, limit := r.env.Now(), r.env.Options().FailureTimeout
	snapshotLimit := limit + time.Duration(r.shards.Items())*snapshotTime
	if r.unopened.Load() {
		limit = snapshotLimit
	}

	patience := r.patience()
	if r.phase != deciding {
		patience = 0 // No reply is at stake, and the peers must not take this node for a better one.
	}

	r.writeMu.watch(now, limit, patience)
	r.syncing.watch(now, limit, patience)
	r.manifest.saveMu.watch(now, limit, patience)
	r.compaction.watch(now, snapshotLimit, patience)
	switch {
	case r.hangs():
		r.env.RepeatLog().Error("the disk does not answer: this node grants no locks", zap.String("event", "disk-stalled"), zap.String("directory", r.dir.Path("")))
		r.OnChange()
	case r.flushIsOverdue():
		r.env.RepeatLog().Warn("the disk is slow: replies about leases of over a minute are delayed", zap.String("event", "flush-overdue"), zap.String("directory", r.dir.Path("")))
		r.OnChange()
	}
}

// noteProgress notes that a call to the disk has returned.
func (r *Recorder) noteProgress() {
	r.writeMu.progress()
	if waiter := r.onProgress.Load(); waiter != nil {
		(*waiter)()
	}
}

// noteManifestProgress is noteProgress for a call that saves the manifest.
func (r *Recorder) noteManifestProgress() {
	r.manifest.saveMu.progress()
	r.noteProgress()
}
