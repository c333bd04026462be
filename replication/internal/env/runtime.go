// Package env holds the surroundings that all parts of a node share: clocks, timers and goroutines
// (real or simulated), the current options, and the loggers.
package env

import (
	"hash/fnv"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Runtime provides time and concurrency. The simulator replaces it to run nodes deterministically.
type Runtime struct {
	// Clock returns the monotonic time since some origin, and the wall time.
	Clock func() (mono time.Duration, wall time.Time)
	// AfterFunc calls f after d, never before it returns.
	AfterFunc func(d time.Duration, f func()) Timer
	// Go calls f soon, never on the caller's stack.
	Go func(f func())
	// Disk is like Go for work that waits for a disk. If it is nil, Go is used.
	Disk func(f func())
	// Await is nil outside of a simulation. It calls ready until that returns true, and lets the rest
	// of the simulation run in between.
	Await func(ready func() bool)
	// Boot differs after every start of the machine. It is 0 if the system does not tell.
	Boot uint64
	// Uptime returns the monotonic time that all processes of one boot share. It may be nil.
	Uptime func() time.Duration
	// Simulated reports whether one goroutine drives the node. The node then blocks only in
	// Await and on its disk, and starts no background loops.
	Simulated bool
}

// Timer is the part of [time.Timer] that a node uses.
type Timer interface {
	Stop() bool
	Reset(d time.Duration) bool
}

// Real returns the runtime of the process.
func Real() Runtime {
	origin := time.Now()
	return Runtime{
		Clock: func() (time.Duration, time.Time) {
			now := time.Now()
			return now.Sub(origin), now
		},
		AfterFunc: func(d time.Duration, f func()) Timer { return time.AfterFunc(d, f) },
		Go:        func(f func()) { go f() },
		Boot:      bootID(),
		Uptime:    uptime,
	}
}

// Now returns the monotonic time.
func (r *Runtime) Now() lockcore.Instant {
	mono, _ := r.Clock()
	return lockcore.Instant(mono)
}

// Wall returns the wall time.
func (r *Runtime) Wall() time.Time {
	_, wall := r.Clock()
	return wall
}

// GoToDisk runs work that waits for a disk in the background.
func (r *Runtime) GoToDisk(f func()) {
	if r.Disk != nil {
		r.Disk(f)
	} else {
		r.Go(f)
	}
}

// TryLocker is the part of [sync.Mutex] that AwaitLock uses.
type TryLocker interface {
	Lock()
	TryLock() bool
}

// AwaitLock locks a mutex whose holder may be waiting for a disk. That counts as a disk access, so the
// caller must not hold the mutex of an engine or of a shard.
func (r *Runtime) AwaitLock(m TryLocker) {
	if r.Await != nil {
		r.Await(m.TryLock)
	} else {
		m.Lock()
	}
}

// DiskWorker is a goroutine for work that waits for a disk. It starts with its first job, and is not safe
// for concurrent use.
type DiskWorker struct{ jobs chan func() }

// GoToWorker is like GoToDisk, but reuses a goroutine. It blocks only if the previous job has not begun.
func (r *Runtime) GoToWorker(w *DiskWorker, job func()) {
	if r.Simulated {
		r.GoToDisk(job)
		return
	}
	if w.jobs == nil {
		jobs := make(chan func(), 1)
		w.jobs = jobs
		r.GoToDisk(func() {
			for job := range jobs {
				job()
			}
		})
	}
	w.jobs <- job
}

// Stop lets the goroutine end after its last job. The next job starts another.
func (w *DiskWorker) Stop() {
	if w.jobs != nil {
		close(w.jobs)
		w.jobs = nil
	}
}

// Alarm is a timer that is created when it is first set. It is not safe for concurrent use.
type Alarm struct {
	// Func is called when the alarm fires.
	Func func()

	timer Timer
}

// SetAlarm makes the alarm fire after d, instead of at any earlier setting.
func (r *Runtime) SetAlarm(a *Alarm, d time.Duration) {
	if a.timer == nil {
		a.timer = r.AfterFunc(d, a.Func)
	} else {
		a.timer.Reset(d)
	}
}

// Stop cancels the alarm and reports whether it was set.
func (a *Alarm) Stop() bool { return a.timer != nil && a.timer.Stop() }

// CacheLine is padding. It keeps a field that many cores write away from the fields around it, whose
// readers would otherwise wait for the line after each write.
type CacheLine [64]byte

// IsClosed reports whether a channel that only signals by closing is closed.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// bootID returns the value of [Runtime.Boot].
func bootID() uint64 {
	id, err := readBootID()
	if err != nil {
		return 0
	}
	hash := fnv.New64a()
	_, _ = hash.Write(id)
	return hash.Sum64()
}
