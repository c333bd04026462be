package store

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Every node saves its manifest at a takeover. That takes two syncs whatever the number of locks, so its time
// compares the nodes' disks. The two limits differ twofold, so that the role does not move between equal disks.

// BeginsSlowly reports whether replies wait for the first snapshot of a generation, on a disk that will take
// several failure timeouts for it. It does not block.
func (r *Recorder) BeginsSlowly(generation uint64) bool {
	saved, took := r.manifest.lastSave()
	savedSlowly := saved.Lineage.Last().Generation == generation && took > r.env.Options().FailureTimeout/2
	return r.unopened.Load() && (savedSlowly || r.writeMu.hangs())
}

// FollowsQuickly reports whether a standby has stored the active node's generation, on a disk that is much
// faster than that. It does not block.
func (r *Recorder) FollowsQuickly(generation uint64) bool {
	saved, took := r.manifest.lastSave()
	return saved.Floor >= generation && took < r.env.Options().FailureTimeout/4
}

// Lag describes the calls to the disk that replies wait for.
type Lag struct {
	// Since is when the oldest of them was first seen, or 0 if none was.
	Since lockcore.Instant
	// Overdue reports whether the disk has exceeded the failure timeout in its present work.
	Overdue bool
	// Hopeless reports whether any other disk is better: this one has outlasted the patience, or it fails.
	Hopeless bool
}

// Lag does not block.
func (s *Store) Lag() (lag Lag) {
	r := s.Journal
	watches := []*hangWatch{&r.writeMu.hangWatch, &r.syncing, &r.manifest.saveMu.hangWatch, &r.compaction}
	if !r.awaitsSnapshot() {
		watches = watches[:len(watches)-1]
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range watches {
		if since := w.callSince(); since != 0 && (lag.Since == 0 || since < lag.Since) {
			lag.Since = since
		}
		lag.Overdue = lag.Overdue || w.hangs()
	}

	hasOutlasted := lag.Overdue && lag.Since != 0 && r.env.Now().Since(lag.Since) >= r.patience()
	lag.Hopeless = hasOutlasted || !r.mayReply() || s.trustsStaleState()
	return lag
}

// TimeDisk saves the manifest again, and returns how long the disk took for those two syncs.
func (r *Recorder) TimeDisk() (took time.Duration, ok bool) {
	r.env.AwaitLock(&r.maintainMu)
	defer r.maintainMu.Unlock()
	if r.env.Stopped() {
		return 0, false
	}

	r.manifest.touch()
	err := r.saveManifest()
	_, took = r.manifest.lastSave()
	return took, err == nil
}
