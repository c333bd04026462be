package sim

import (
	"math"
	"time"
)

// machine is a computer with one process on it: its clocks, and what waits for the
// process while it is stopped.
type machine struct {
	w    *world
	name string
	// index is its row and column in the network.
	index int

	// rate is how fast the monotonic clock goes; base is what it showed at since.
	rate  float64
	base  time.Duration
	since time.Duration
	// wallOffset is by how much the wall clock is wrong.
	wallOffset time.Duration

	// paused: the process gets nothing. suspended: its monotonic clock stands
	// still, too. vanished: the machine is off.
	paused, suspended, vanished bool
	// pausedAt is when it was paused last, by its own clock.
	pausedAt time.Duration
	backlog  []task
	timers   []*timer
}

func (m *machine) computer() *machine { return m }

// task is something a process is to deal with: the next of a lane, or run.
type task struct {
	lane *lane
	run  func()
}

func (t task) do() {
	if t.lane != nil {
		t.lane.next()
	} else {
		t.run()
	}
}

// lane keeps in order what comes over one connection, however the process gets to
// it after a pause.
type lane struct{ queue []func() }

func (l *lane) next() {
	if len(l.queue) == 0 {
		return
	}
	run := l.queue[0]
	l.queue = l.queue[1:]
	run()
}

// mono is the machine's monotonic clock.
func (m *machine) mono() time.Duration {
	if m.suspended {
		return m.base
	}
	return m.base + time.Duration(float64(m.w.now-m.since)*m.rate)
}

// epoch is the wall clock's time at the beginning of every run.
var epoch = time.Unix(1_800_000_000, 0)

func (m *machine) wall() time.Time { return epoch.Add(m.w.now + m.wallOffset) }

// do has the process deal with a task, once it runs.
func (m *machine) do(t task) {
	switch {
	case m.vanished:
	case m.paused:
		m.backlog = append(m.backlog, t)
	default:
		t.do()
	}
}

// soon runs f in the process after a moment, as the scheduler of a busy process
// does.
func (m *machine) soon(f func()) {
	m.w.after(m.w.between(time.Microsecond, 40*time.Microsecond), func() { m.do(task{run: f}) })
}

// pause stops the process, or the whole machine.
func (m *machine) pause(suspend bool) {
	if !m.paused {
		m.paused, m.pausedAt = true, m.mono()
	}
	if suspend && !m.suspended {
		m.base, m.since = m.mono(), m.w.now
		m.suspended = true
	}
}

// resume lets the process go on. It finds all that came meanwhile at once, and gets
// to it in any order.
func (m *machine) resume() {
	if !m.paused {
		return
	}
	m.paused = false
	if m.suspended {
		m.suspended, m.since = false, m.w.now
		for _, t := range m.timers {
			t.plan()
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

// off is a power failure, or the end of a process: nothing of it happens any more.
func (m *machine) forget() {
	m.backlog = nil
	for _, t := range m.timers {
		t.event.cancel()
		t.place = unplanned
	}
	m.timers = nil
}

// unplanned is the place of a timer that is not running.
const unplanned = -1

// timer implements replication.Timer on a machine's monotonic clock.
type timer struct {
	m     *machine
	f     func()
	at    time.Duration
	event *event
	place int
	// round tells a firing that is under way from a later one.
	round int
	// ofNode reports whether the node set the timer, and not the simulator.
	ofNode bool
}

func (m *machine) newTimer(d time.Duration, f func()) *timer {
	t := &timer{m: m, f: f, place: unplanned}
	t.start(d)
	return t
}

func (t *timer) start(d time.Duration) {
	now := t.m.mono()
	t.at = now + max(0, d)
	if t.at < now {
		t.at = math.MaxInt64
	}
	t.place = len(t.m.timers)
	t.m.timers = append(t.m.timers, t)
	t.plan()
}

// plan works out when the machine's clock will show the timer's instant.
func (t *timer) plan() {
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

func (t *timer) remove() (was bool) {
	if t.place == unplanned {
		return false
	}
	last := len(t.m.timers) - 1
	moved := t.m.timers[last]
	t.m.timers[t.place] = moved
	moved.place = t.place
	t.m.timers = t.m.timers[:last]
	t.place = unplanned
	return true
}

// Stop implements replication.Timer.
func (t *timer) Stop() bool {
	t.round++
	t.event.cancel()
	return t.remove()
}

// Reset implements replication.Timer.
func (t *timer) Reset(d time.Duration) bool {
	was := t.Stop()
	t.start(d)
	return was
}
