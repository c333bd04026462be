package store

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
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
	// Replaced reports whether the cause is other data, which has taken the place of the node's own.
	Replaced bool
}

// Status returns the state of the journal. It does not wait for the disk.
func (r *Recorder) Status() JournalStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	status := JournalStatus{Mode: r.configuredMode().String(), Bytes: r.size.Load(), Stalled: r.Stalled()}
	if r.hangs() {
		status.Error = HangText(r.dir.Path(""))
	} else if err := r.lastErr.Load(); err != nil {
		status.Error = (*err).Error()
	}
	return r.WithForeignData(status)
}

// WithForeignData adds to a status that the node's data is foreign, if that is so.
func (r *Recorder) WithForeignData(status JournalStatus) JournalStatus {
	if err := r.owner.err(); err != nil {
		status.Error, status.Stalled, status.Replaced = err.Error(), true, true
	}
	return status
}

// HangText describes a directory whose disk hangs.
func HangText(path string) string { return fmt.Sprintf("the disk of %s does not answer", path) }

// Stalled reports whether the disk keeps replies from leaving.
func (r *Recorder) Stalled() bool { return !r.mayReply() || r.hangs() }

// mayReply reports whether the next start would know of a decision that is written now, or know that it lacks some.
func (r *Recorder) mayReply() bool { return !r.stale.Load() && !r.HasForeignData() }

// hangs reports whether a write or a sync hangs, or a snapshot for which the next write has to wait.
func (r *Recorder) hangs() bool {
	awaitsSnapshot := r.overfull.Load() || r.unopened.Load()
	return r.writeMu.hangs() || r.syncing.hangs() || r.manifest.saveMu.hangs() || (awaitsSnapshot && r.compaction.hangs())
}

// snapshotTime is how long a healthy disk may take for each lock of a snapshot.
const snapshotTime = 20 * time.Microsecond

// watchDisk notices a call to the disk that takes longer than the failure timeout. The caller holds mu.
func (r *Recorder) watchDisk() {
	now, limit := r.env.Now(), r.env.Options().FailureTimeout
	snapshotLimit := limit + time.Duration(r.shards.Items())*snapshotTime
	if r.unopened.Load() {
		limit = snapshotLimit
	}

	r.writeMu.watch(now, limit)
	r.syncing.watch(now, limit)
	r.manifest.saveMu.watch(now, limit)
	r.compaction.watch(now, snapshotLimit)
	if r.hangs() {
		r.env.RepeatLog().Error("the disk does not answer: this node grants no locks", zap.String("event", "disk-stalled"), zap.String("directory", r.dir.Path("")))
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

// hangWatch notices work that makes no progress. The work does not read a clock.
type hangWatch struct {
	// turn is odd during the work, and grows with its progress. overdue is the last turn that took too long.
	turn, overdue atomic.Uint64
	// seen is the turn at the last call of watch, and seenAt when it was first seen.
	seen   uint64
	seenAt lockcore.Instant
}

func (w *hangWatch) begin() { w.turn.Add(1) }
func (w *hangWatch) end()   { w.turn.Add(1) }

// progress restarts the time, unless the work is overdue already. A disk whose every sync exceeds the limit
// would otherwise count as healthy between two of them.
func (w *hangWatch) progress() {
	if !w.hangs() {
		w.turn.Add(2)
	}
}

// watch is called regularly by one goroutine. It notes a turn that has exceeded the limit.
func (w *hangWatch) watch(now lockcore.Instant, limit time.Duration) {
	if turn := w.turn.Load(); turn != w.seen {
		w.seen, w.seenAt = turn, now
	} else if turn%2 == 1 && now.Since(w.seenAt) >= limit*9/10 { // Calls at whole seconds vary a little.
		w.overdue.Store(turn)
	}
}

func (w *hangWatch) hangs() bool {
	turn := w.turn.Load()
	return turn%2 == 1 && turn == w.overdue.Load()
}

// watchedMutex notices a holder that makes no progress.
type watchedMutex struct {
	mu sync.Mutex
	hangWatch
}

func (m *watchedMutex) Lock() {
	m.mu.Lock()
	m.begin()
}

func (m *watchedMutex) Unlock() {
	m.end()
	m.mu.Unlock()
}

func (m *watchedMutex) TryLock() bool {
	if !m.mu.TryLock() {
		return false
	}
	m.begin()
	return true
}
