package locktest

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/caddylock/caddylock/client/internal/harness"
	"github.com/caddylock/caddylock/replication"
)

// clock is the time of a server and its clients.
type clock struct {
	// system reports whether the clock follows package time instead of step.
	system bool

	mu  sync.Mutex
	now time.Time
	// timers are sorted by their time, and then in the order in which they were set.
	timers []*timer
}

func (c *clock) Now() time.Time {
	if c.system {
		return time.Now()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) AfterFunc(d time.Duration, f func()) harness.Timer {
	if c.system {
		return time.AfterFunc(d, f)
	}
	t := &timer{clock: c, fire: f}
	t.Reset(d)
	return t
}

// runtime returns the node's view of the clock.
func (c *clock) runtime() replication.Runtime {
	runtime, origin := replication.RealRuntime(), c.Now()
	runtime.Clock = func() (time.Duration, time.Time) {
		now := c.Now()
		return now.Sub(origin), now
	}
	runtime.AfterFunc = func(d time.Duration, f func()) replication.Timer { return c.AfterFunc(d, f) }
	return runtime
}

// step moves the clock to the first timer that is due by end, and returns its function. Without
// such a timer it moves the clock to end.
//
// The clock moves only if idle returns true. It cannot be read meanwhile, so an operation that
// idle has missed sees only the new time.
func (c *clock) step(end time.Time, idle func() bool) (fire func(), moved bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !idle() {
		return nil, false
	}
	if len(c.timers) == 0 || c.timers[0].at.After(end) {
		c.now = end
		return nil, true
	}
	first := c.timers[0]
	first.remove()
	c.now = first.at
	return first.fire, true
}

type timer struct {
	clock *clock
	at    time.Time
	fire  func()
}

func (t *timer) Stop() bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	return t.remove()
}

func (t *timer) Reset(d time.Duration) bool {
	c := t.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	wasSet := t.remove()
	t.at = c.now.Add(max(d, 0))
	i := sort.Search(len(c.timers), func(i int) bool { return c.timers[i].at.After(t.at) })
	c.timers = slices.Insert(c.timers, i, t)
	return wasSet
}

// remove unsets the timer and reports whether it was set. clock.mu must be held.
func (t *timer) remove() bool {
	i := slices.Index(t.clock.timers, t)
	if i >= 0 {
		t.clock.timers = slices.Delete(t.clock.timers, i, i+1)
	}
	return i >= 0
}
