package client

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxDrift is how far the wall clock may move against the monotonic clock before the client
	// looks for a suspension.
	maxDrift = 10 * time.Millisecond
	// renewAfterJump is the forward jump of the wall clock above which all locks are renewed.
	renewAfterJump = time.Second
)

// clock measures leases. It is the monotonic clock plus the time for which the machine was
// suspended, during which the monotonic clock stands still.
//
// Asking the system for that time costs several system calls. A suspension also moves the wall
// clock, which is cheap to read, so the clock asks only after the wall clock has jumped.
type clock struct {
	base atomic.Pointer[clockBase]
	mu   sync.Mutex // serialises sync
	// suspended returns the machine's total time in suspension. If that is not known, every forward
	// jump of the wall clock counts as a suspension.
	suspended func() (total time.Duration, known bool)
}

// clockBase is one simultaneous reading of all clocks. It never changes.
type clockBase struct {
	instant   int64
	at        time.Time
	wall      int64 // at in Unix nanoseconds
	suspended time.Duration
	// jumpedAt is the instant of the last jump above renewAfterJump, or never.
	jumpedAt int64
}

// start makes at the instant 0.
func (k *clock) start(at time.Time) {
	k.suspended = suspendedTime
	total, _ := k.suspended()
	k.base.Store(&clockBase{at: at, wall: at.UnixNano(), suspended: total, jumpedAt: never})
}

// read returns the instant of t by the monotonic clock, and how far the wall clock is ahead of it.
func (b *clockBase) read(t time.Time) (instant int64, drift time.Duration) {
	passed := t.Sub(b.at)
	return b.instant + int64(passed), time.Duration(t.UnixNano()-b.wall) - passed
}

func (k *clock) now() int64 {
	instant, drift := k.base.Load().read(time.Now())
	if drift.Abs() > maxDrift {
		return k.sync()
	}
	return instant
}

// sync takes a new base if the machine was suspended or the wall clock has jumped. It returns the
// current instant.
func (k *clock) sync() int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	base, t := *k.base.Load(), time.Now()
	instant, drift := base.read(t)
	slept := drift
	if total, known := k.suspended(); known {
		slept = total - base.suspended
	}
	if slept > maxDrift {
		instant, base.suspended = instant+int64(slept), base.suspended+slept
	} else if drift.Abs() <= maxDrift {
		return instant
	}
	if drift > renewAfterJump {
		base.jumpedAt = instant
	}
	base.instant, base.at, base.wall = instant, t, t.UnixNano()
	k.base.Store(&base)
	return instant
}

// instantOf converts a time in the future, such as a context's deadline.
func (k *clock) instantOf(t time.Time) int64 {
	base := k.base.Load()
	return base.instant + int64(min(t.Sub(base.at), time.Duration(noLimit-base.instant)))
}

// timeOf converts an instant to a time that can be compared with [time.Now].
func (k *clock) timeOf(instant int64) time.Time {
	base := k.base.Load()
	return base.at.Add(time.Duration(instant - base.instant))
}

// now returns the nanoseconds since the client was created, including suspensions. Every int64
// instant in this package is on this scale.
func (c *Client) now() int64 {
	if c.harnessed() {
		return c.clock.instantOf(c.opts.harness.Now())
	}
	return c.clock.now()
}

// catchUp corrects the timers of the locks after a suspension, because timers follow the monotonic
// clock. After a jump of the wall clock it also renews the locks, because a paused virtual machine
// shows nothing else.
func (c *Client) catchUp() {
	c.clock.sync()
	base := c.clock.base.Load()
	last := c.caughtUp.Swap(base)
	if base == last {
		return
	}
	renewed := false
	for _, l := range c.locks.list() {
		if base.jumpedAt != last.jumpedAt && l.grantedAt <= base.jumpedAt {
			l.scheduleRenewalNow()
			renewed = true
		}
		l.resetTimers()
	}
	if renewed {
		c.opts.log.Warn("this machine was suspended or its clock jumped: renewing all locks to detect lost ones")
	}
}
