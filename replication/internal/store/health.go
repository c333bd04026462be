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
	return status
}

// HangText describes a directory whose disk hangs.
func HangText(path string) string { return fmt.Sprintf("the disk of %s does not answer", path) }

// Stalled reports whether the disk keeps replies from leaving.
func (r *Recorder) Stalled() bool { return r.stale.Load() || r.hangs() }

// hangs reports whether a write hangs, or a snapshot for which the next write has to wait.
func (r *Recorder) hangs() bool {
	return r.writeMu.hangs() || r.compactMu.hangs() && (r.overfull.Load() || r.unopened.Load())
}

// snapshotTime is how long a healthy disk may take for each lock of a snapshot.
const snapshotTime = 20 * time.Microsecond

// watchDisk notices a write that takes longer than the failure timeout. The caller holds mu.
func (r *Recorder) watchDisk() {
	now, limit := r.env.Now(), r.env.Options().FailureTimeout
	snapshotLimit := limit + time.Duration(r.shards.Items())*snapshotTime
	if r.unopened.Load() {
		limit = snapshotLimit
	}

	r.writeMu.watch(now, limit)
	r.compactMu.watch(now, snapshotLimit)
	if r.hangs() {
		r.env.RepeatLog().Error("the disk does not answer: this node grants no locks", zap.String("event", "disk-stalled"), zap.String("directory", r.dir.Path("")))
		r.OnChange()
	}
}

// watchedMutex notices a holder that does not return. Its holders do not read a clock.
type watchedMutex struct {
	mu sync.Mutex
	// turn is odd while the mutex is held. overdue is the last turn that took too long.
	turn, overdue atomic.Uint64
	// seen is the turn at the last call of watch, and seenAt when it was first seen.
	seen   uint64
	seenAt lockcore.Instant
}

func (m *watchedMutex) Lock() {
	m.mu.Lock()
	m.turn.Add(1)
}

func (m *watchedMutex) Unlock() {
	m.turn.Add(1)
	m.mu.Unlock()
}

// watch is called regularly by one goroutine. It notes a holder that has exceeded the limit.
func (m *watchedMutex) watch(now lockcore.Instant, limit time.Duration) {
	if turn := m.turn.Load(); turn != m.seen {
		m.seen, m.seenAt = turn, now
	} else if turn%2 == 1 && now.Since(m.seenAt) >= limit*9/10 { // Calls at whole seconds vary a little.
		m.overdue.Store(turn)
	}
}

func (m *watchedMutex) hangs() bool {
	turn := m.turn.Load()
	return turn%2 == 1 && turn == m.overdue.Load()
}

func (m *watchedMutex) TryLock() bool {
	if !m.mu.TryLock() {
		return false
	}
	m.turn.Add(1)
	return true
}
