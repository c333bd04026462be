package shards

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// clock turns the node's monotonic time into the tables' time. The two are equal, except with quorum
// replication. There the tables of all nodes share the time of the log, which only a leader advances.
type clock struct {
	// stoppedAt is the tables' time plus one while the clock stands still, and otherwise 0.
	stoppedAt atomic.Int64
	// offset is the tables' time minus the node's, if the clock runs or had never stopped.
	offset atomic.Int64
}

// Time returns the tables' time at an instant of the node's clock.
func (set *Set) Time(now lockcore.Instant) lockcore.Instant {
	if at := set.clock.stoppedAt.Load(); at != 0 {
		return lockcore.Instant(at - 1)
	}
	return now + lockcore.Instant(set.clock.offset.Load())
}

// StopClock holds the tables' time at an instant, which may be in their past. No shard may decide.
func (set *Set) StopClock(at lockcore.Instant) {
	set.AdvanceClock(at)
	set.each(func(s *Shard) { s.latest = at })
}

// NoteUndo announces that the decisions after an instant are taken back. The clock must still run.
func (set *Set) NoteUndo(after lockcore.Instant) {
	if set.OnUndo != nil {
		set.OnUndo(set.Time(set.env.Now()).Since(after))
	}
}

// AdvanceClock moves a stopped clock to a later instant.
func (set *Set) AdvanceClock(at lockcore.Instant) { set.clock.stoppedAt.Store(int64(at) + 1) }

// Outage returns how far a stopped clock is behind real time. It is 0 for a running one.
func (set *Set) Outage() time.Duration {
	now := set.env.Now()
	return (now + lockcore.Instant(set.clock.offset.Load())).Since(set.Time(now))
}

// SetOutage corrects the result of Outage for a stopped clock.
func (set *Set) SetOutage(d time.Duration) {
	now := set.env.Now()
	set.clock.offset.Store(int64(set.Time(now)-now) + int64(d))
}

// Epoch returns the wall time at which the tables' time would have been zero, in Unix nanoseconds.
func (set *Set) Epoch() int64 {
	mono, wall := set.env.Clock()
	return wall.UnixNano() - int64(set.Time(lockcore.Instant(mono)))
}

// StartClock lets a stopped clock run on from its instant. The outage counts for the ages of locks
// and for final leases. It shortens no other lease, because it may come from a wrong wall clock.
func (set *Set) StartClock() { set.startClock(false) }

// LeadClock is like StartClock, but publishes its changes for the other nodes.
func (set *Set) LeadClock() { set.startClock(true) }

func (set *Set) startClock(publish bool) {
	outage := set.Outage()
	set.SetOutage(0)
	set.clock.stoppedAt.Store(0)
	epoch := set.Epoch()
	set.each(func(s *Shard) {
		s.LoadedAt = 0
		if outage == 0 || s.Table.Leases()+s.Table.Waiting() == 0 {
			return
		}
		s.Table.AddOutage(outage)
		if shortened := s.Table.ShortenFinal(s.now(), outage); publish {
			s.recordClock(epoch, outage)
			s.Publish(shortened, Cause{})
		}
	})
}

// RecordEpoch passes the Epoch of a running clock to the recorder, and returns it.
func (set *Set) RecordEpoch() (epoch int64) {
	s, epoch := set.At(0), set.Epoch()
	s.Replay(func(*lockcore.Table) { s.recordClock(epoch, 0) })
	return epoch
}

// recordClock passes an entry straight to the quorum's log, because it is about no lock. The caller
// holds the mutex.
func (s *Shard) recordClock(epoch int64, outage time.Duration) {
	entry := oplog.Entry{Kind: oplog.Clock, Key: s.anyKey(), Epoch: max(1, epoch), Outage: outage}
	recorder := *s.set.recorder.Load()
	recorder.Record(nil, oplog.Encoded{Bytes: oplog.AppendEntry(nil, &entry), Count: 1}, false)
}

// anyKey returns a key that belongs to the shard.
func (s *Shard) anyKey() (key []byte) {
	for i := int64(0); key == nil || s.set.Of(key) != s; i++ {
		key = strconv.AppendInt(key[:0], i, 10)
	}
	return key
}

// read calls f under the mutex. The ages that it sees include the current outage.
func (s *Shard) read(f func(t *lockcore.Table, at lockcore.Instant)) {
	s.With(s.set.env.Now(), func(t *lockcore.Table, at lockcore.Instant) {
		outage := s.set.Outage()
		t.AddOutage(outage)
		f(t, at)
		t.AddOutage(-outage)
	})
}

// Read is read for a caller that uses [Shard.Table] and [Shard.Time].
func (s *Shard) Read(f func()) { s.read(func(*lockcore.Table, lockcore.Instant) { f() }) }

// NodeTime returns the instant of the node's clock up to which the table counts ages. Call it during a
// decision or a Read.
func (s *Shard) NodeTime() lockcore.Instant {
	if s.set.clock.stoppedAt.Load() != 0 {
		return s.set.env.Now()
	}
	return s.latest - lockcore.Instant(s.set.clock.offset.Load())
}

// ImageTime returns the time for a snapshot of the table, whose own time is at. A stopped clock can be behind
// the loaded locks. Ages cannot be negative, so a snapshot at that time would make those locks older.
func (s *Shard) ImageTime(at lockcore.Instant) lockcore.Instant {
	if s.set.clock.stoppedAt.Load() == 0 {
		return at
	}
	return max(at, s.LoadedAt)
}
