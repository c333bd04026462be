package shards

import (
	"sync/atomic"

	"github.com/caddylock/caddylock/lockcore"
)

// clock turns the node's monotonic time into the tables' time. The two are equal, except with quorum
// replication. There the tables of all nodes share the time of the log, which only a leader advances.
type clock struct {
	// stoppedAt is the tables' time plus one while the clock stands still, and otherwise 0.
	stoppedAt atomic.Int64
	offset    atomic.Int64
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

// AdvanceClock moves a stopped clock to a later instant.
func (set *Set) AdvanceClock(at lockcore.Instant) { set.clock.stoppedAt.Store(int64(at) + 1) }

// StartClock lets a stopped clock run on from its instant.
func (set *Set) StartClock() {
	now := set.env.Now()
	set.clock.offset.Store(int64(set.Time(now) - now))
	set.clock.stoppedAt.Store(0)
}
