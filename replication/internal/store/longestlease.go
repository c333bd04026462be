package store

import (
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
)

// The manifest says how long a lost lock can last. With journal fsync, that is the longest lease that the
// process has granted or taken over, and a reply waits until the manifest covers its lease. In the other
// modes no reply may wait for that write, so it is max_lease.

// longestLease has the recorder's part of that. Both values are in nanoseconds.
type longestLease struct {
	// granted is rounded up to seconds, so that slowly growing leases cause few writes.
	granted atomic.Int64
	// saved is the value on the disk.
	saved atomic.Int64
}

func (l *longestLease) note(lease time.Duration) {
	for old := l.granted.Load(); int64(lease) > old; old = l.granted.Load() {
		l.granted.CompareAndSwap(old, int64(max(lease, (lease+time.Second-1).Truncate(time.Second))))
	}
}

func (l *longestLease) isUnsaved() bool { return l.granted.Load() > l.saved.Load() }

// used returns the value for the manifest's UsedLease. It is in whole minutes, so that usual leases cause no
// write, and a doubt lasts long enough for a monitor to see it.
func (l *longestLease) used() time.Duration {
	return max(time.Minute, (time.Duration(l.granted.Load()) + time.Minute - 1).Truncate(time.Minute))
}

// NoteLeases takes every decision, under its shard's mutex and before its replies.
func (r *Recorder) NoteLeases(effects []lockcore.Effect) {
	for i := range effects {
		if lease := effects[i].Term; int64(lease) > r.longest.granted.Load() {
			r.noteLongerLease(lease)
		}
	}
	if r.syncs.Load() && r.longest.isUnsaved() {
		r.shards.MarkUnwritten() // The replies must wait even if the journal has failed.
	}
}

func (r *Recorder) noteLongerLease(lease time.Duration) {
	r.longest.note(lease)
	r.manifest.update(func(m *manifest) {
		if m.UsedLease != 0 {
			m.UsedLease = max(m.UsedLease, r.longest.used())
		}
	})
}

// saveLongestLease makes the manifest cover the leases so far. The caller holds writeMu.
func (r *Recorder) saveLongestLease() error {
	if !r.syncs.Load() || !r.longest.isUnsaved() {
		return nil
	}
	r.manifest.change(func(m *manifest) { m.LongestLease = max(m.LongestLease, time.Duration(r.longest.granted.Load())) })
	return r.saveManifest()
}

// followMaxLease keeps max_lease in the manifest, unless the leases themselves count. After max_lease was
// lowered, the earlier value stays until it has passed once. The caller holds mu.
func (r *Recorder) followMaxLease() {
	o, now, noted := r.env.Options(), r.env.Now(), r.manifest.get()
	countsLeases := o.Journal == config.JournalFsync && !o.Quorum && (r.phase == deciding || noted.Locks != locksElsewhere)
	if countsLeases || o.MaxLease >= noted.LongestLease {
		r.longestUsedAt = now
	}

	hasPassed := now.Since(r.longestUsedAt) >= noted.LongestLease
	if !countsLeases && (o.MaxLease > noted.LongestLease || hasPassed) {
		r.manifest.update(func(m *manifest) { m.LongestLease = o.MaxLease })
	}
}
