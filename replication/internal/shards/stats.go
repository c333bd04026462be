package shards

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Tally counts decisions.
type Tally struct {
	// Granted includes the locks merged from another node after a partition.
	Granted uint64
	// Released includes Forced, the releases by operators, and the expiries that holders planned.
	Released, Forced uint64
	// atOnce counts the grants without a wait until add moves them to Waits. So an uncontended
	// acquire and its release touch only the first fields.
	atOnce uint64
	// Holds measures how long keys were held, and Waits how long granted acquires waited. It leaves out the
	// wait of a candidate, which lasts as long as its predecessor's term.
	Holds, Waits Histogram
	// TimedOut counts the acquires whose wait ended without a grant.
	TimedOut uint64
	// Expired includes ExpiredWaited, the expired leases whose keys had waiters.
	Expired, ExpiredWaited uint64

	refused refusals
}

type refusals = [lockcore.WrongLimit + 1]uint64

// Bounds are the upper bounds of a histogram's buckets. The last bucket has none.
var Bounds = [...]time.Duration{
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
	10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second, 30 * time.Second,
	time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour,
}

// Histogram counts durations in the buckets of [Bounds].
type Histogram struct {
	// Sum is the total of all durations, in seconds.
	Sum    float64
	Counts [len(Bounds) + 1]uint64
}

func (h *Histogram) observe(d time.Duration) {
	i := 0
	for i < len(Bounds) && d > Bounds[i] {
		i++
	}
	h.Counts[i]++
	h.Sum += float64(d) / float64(time.Second) // Cheaper than d.Seconds.
}

func (h *Histogram) add(o *Histogram) {
	for i, count := range o.Counts {
		h.Counts[i] += count
	}
	h.Sum += o.Sum
}

func (t *Tally) count(e *lockcore.Effect, forced bool) {
	if e.Echo {
		return
	}
	switch e.Kind {
	case lockcore.Granted:
		if t.Granted++; e.Age == 0 {
			t.atOnce++
		} else if !e.Planned {
			t.Waits.observe(e.Age)
		}
	case lockcore.TimedOut:
		t.TimedOut++
	case lockcore.Released:
		t.Released++
		if forced {
			t.Forced++
		}
		t.Holds.observe(e.Age)
	case lockcore.Expired:
		t.Holds.observe(e.Age)
		if e.Planned {
			t.Released++
			return
		}
		t.Expired++
		if e.Waiters > 0 {
			t.ExpiredWaited++
		}
	case lockcore.Refused:
		if e.Refusal != lockcore.QueueFull && e.Refusal != lockcore.Removed {
			t.refused[e.Refusal]++
		}
	}
}

func (t *Tally) add(o *Tally) {
	t.Granted += o.Granted
	t.TimedOut += o.TimedOut
	t.Released += o.Released
	t.Forced += o.Forced
	t.Expired += o.Expired
	t.ExpiredWaited += o.ExpiredWaited
	t.Waits.add(&o.Waits)
	t.Waits.Counts[0] += o.atOnce
	t.Holds.add(&o.Holds)
	for reason, count := range o.refused {
		t.refused[reason] += count
	}
}

// Stats are the counters and the current load of all shards.
type Stats struct {
	Tally Tally
	// Refused is indexed by [lockcore.Refusal].
	Refused refusals

	Held, Holders, Waiting, Contended int
	LongestWait                       time.Duration
}

// Stats sums up the shards. It visits every key with waiters.
func (set *Set) Stats() (stats Stats) {
	set.each(func(s *Shard) {
		stats.Tally.add(&s.tally)
		stats.Held += s.Table.Held()
		stats.Holders += s.Table.Leases()
		stats.Waiting += s.Table.Waiting()
	})
	stats.Refused = stats.Tally.refused
	set.visitContended(func(seen *lockcore.Seen) {
		stats.Contended++
		stats.LongestWait = max(stats.LongestWait, seen.Waited)
	})
	return stats
}

// Grants returns the number of grants and their total wait in seconds. Unlike Stats, it visits no key.
func (set *Set) Grants() (granted uint64, waited float64) {
	for i := range set.shards {
		s := &set.shards[i]
		s.mu.Lock()
		granted += s.tally.Granted
		waited += s.tally.Waits.Sum
		s.mu.Unlock()
	}
	return granted, waited
}
