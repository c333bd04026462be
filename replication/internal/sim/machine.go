package sim

import (
	"math"
	"time"
)

// machine is a simulated computer that runs one process. It has its own clocks and timers.
type machine struct {
	w    *world
	name string
	// index is the machine's row and column in the network's matrices.
	index int

	// rate is the speed of the monotonic clock, which read base at the virtual time since.
	rate  float64
	base  time.Duration
	since time.Duration
	// wallOffset is the error of the wall clock.
	wallOffset time.Duration

	// While a machine is paused, its tasks collect in backlog. If it is also suspended, its
	// monotonic clock stands still. While it is powered off, its tasks are dropped.
	paused, suspended, poweredOff bool
	// pausedAt is when the last pause began, by the machine's clock.
	pausedAt time.Duration
	// pausedSince is the same in virtual time.
	pausedSince time.Duration
	// runningSince is when the last pause ended, in virtual time.
	runningSince time.Duration
	backlog      []task
	timers       []*timer
}

func (m *machine) computer() *machine { return m }

// task is a unit of work for a process: the next delivery in inbox or, if inbox is nil, run.
type task struct {
	inbox *inbox
	run   func()
}

func (t task) do() {
	if t.inbox != nil {
		t.inbox.next()
	} else {
		t.run()
	}
}

// inbox keeps one connection's deliveries in order, even when tasks are shuffled after a pause.
type inbox struct{ queue []func() }

func (l *inbox) next() {
	if len(l.queue) == 0 {
		return
	}
	run := l.queue[0]
	l.queue = l.queue[1:]
	run()
}

// mono reads the machine's monotonic clock.
func (m *machine) mono() time.Duration {
	if m.suspended {
		return m.base
	}
	return m.base + time.Duration(float64(m.w.now-m.since)*m.rate)
}

// epoch is the wall clock's time at the beginning of every run.
var epoch = time.Unix(1_800_000_000, 0)

func (m *machine) wall() time.Time { return epoch.Add(m.w.now + m.wallOffset) }

// do runs a task now, or after the current pause.
func (m *machine) do(t task) {
	switch {
	case m.poweredOff:
	case m.paused:
		m.backlog = append(m.backlog, t)
	default:
		t.do()
	}
}

// soon runs f in the process after a short scheduling delay.
func (m *machine) soon(f func()) {
	m.w.after(m.w.between(time.Microsecond, 40*time.Microsecond), func() { m.do(task{run: f}) })
}

// pause freezes the process. If suspend is set, it also stops the monotonic clock.
func (m *machine) pause(suspend bool) {
	if !m.paused {
		m.paused, m.pausedAt, m.pausedSince = true, m.mono(), m.w.now
	}
	if suspend && !m.suspended {
		m.base, m.since = m.mono(), m.w.now
		m.suspended = true
	}
}

// resume ends a pause and runs the backlog in random order.
func (m *machine) resume() {
	if !m.paused {
		return
	}
	m.paused = false
	m.runningSince = m.w.now
	if m.suspended {
		m.suspended, m.since = false, m.w.now
		for _, t := range m.timers {
			t.schedule()
		}
	}
	tasks := m.backlog
	m.backlog = nil
	m.w.rand.Shuffle(len(tasks), func(i, j int) { tasks[i], tasks[j] = tasks[j], tasks[i] })
	spread := time.Duration(0)
	if m.w.chance(0.5) {
		spread = 3 * time.Millisecond
	}
	for _, t := range tasks {
		m.w.after(m.w.between(0, spread), func() { m.do(t) })
	}
}

// discardWork drops all pending tasks and timers, as the end of a process does.
func (m *machine) discardWork() {
	m.backlog = nil
	for _, t := range m.timers {
		t.event.cancel()
		t.index = notRunning
	}
	m.timers = nil
}

// notRunning is the index of a timer that has fired or was stopped.
const notRunning = -1

// timer implements env.Timer on a machine's monotonic clock.
type timer struct {
	m     *machine
	f     func()
	at    time.Duration
	event *event
	index int // in m.timers
	// round is incremented by Stop, which invalidates a firing that is already queued.
	round int
	// ofNode reports whether the node set the timer, and not the simulator.
	ofNode bool
}

func (m *machine) newTimer(d time.Duration, f func()) *timer {
	t := &timer{m: m, f: f, index: notRunning}
	t.start(d)
	return t
}

func (t *timer) start(d time.Duration) {
	now := t.m.mono()
	t.at = now + max(0, d)
	if t.at < now {
		t.at = math.MaxInt64
	}
	t.index = len(t.m.timers)
	t.m.timers = append(t.m.timers, t)
	t.schedule()
}

// schedule puts the timer on the timeline, converting from the machine's clock to virtual time.
func (t *timer) schedule() {
	t.event.cancel()
	if t.m.suspended {
		return
	}
	left := float64(t.at-t.m.mono()) / t.m.rate
	if left > float64(math.MaxInt64/4) {
		return
	}
	round := t.round
	wait := time.Duration(math.Ceil(left)) + 1
	t.event = t.m.w.after(wait+t.m.w.between(0, 60*time.Microsecond), func() {
		t.m.do(task{run: func() { t.fire(round) }})
	})
}

func (t *timer) fire(round int) {
	if round == t.round && t.remove() {
		t.f()
	}
}

func (t *timer) remove() (wasRunning bool) {
	if t.index == notRunning {
		return false
	}
	last := len(t.m.timers) - 1
	moved := t.m.timers[last]
	t.m.timers[t.index] = moved
	moved.index = t.index
	t.m.timers = t.m.timers[:last]
	t.index = notRunning
	return true
}

// Stop implements env.Timer.
func (t *timer) Stop() bool {
	t.round++
	t.event.cancel()
	return t.remove()
}

// Reset implements env.Timer.
func (t *timer) Reset(d time.Duration) bool {
	was := t.Stop()
	t.start(d)
	return was
}
