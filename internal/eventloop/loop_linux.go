package eventloop

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// loop polls its sockets and dispatches their events. Like the runtime's network poller, it lives
// as long as the process.
type loop struct {
	pool  *pool
	index int
	epoll int

	mu sync.Mutex
	// sockets are registered with epoll, by descriptor.
	sockets map[int32]*fdConn
	// priority sockets wait for at most one round and one slow callback.
	priority []*fdConn
	// deferred outputs are flushed at the end of the round. begun are those that have bytes.
	deferred []Output
	begun    []write
	// active lists the sockets that have had a turn since the pool last asked.
	active []*fdConn

	errand errandSlot
	runner atomic.Pointer[runner]
	// busy is the time spent in rounds since the pool last asked, in nanoseconds.
	busy atomic.Int64
}

// runner is the goroutine that runs a loop, until the watchdog replaces it.
type runner struct {
	// calls grows before and after each callback, so it is odd while one runs.
	calls    atomic.Uint64
	replaced atomic.Bool
	// seenCalls belongs to the watchdog.
	seenCalls uint64

	poller poller
	// writes is a spare buffer for loop.begun.
	writes []write
}

func startLoop(p *pool, index int) (*loop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	l := &loop{pool: p, index: index, epoll: epoll, sockets: make(map[int32]*fdConn)}
	l.replaceRunner()
	return l, nil
}

// replaceRunner starts a new runner. The old one exits when its callback returns.
func (l *loop) replaceRunner() {
	next := new(runner)
	if last := l.runner.Swap(next); last != nil {
		last.replaced.Store(true)
	}
	go l.run(next)
}

const (
	// yieldAfter is how long a loop runs before it yields to other goroutines. After 10 ms the
	// runtime's monitor would check on it every 20 µs and take its core away at each system call.
	yieldAfter = 8 * time.Millisecond
	// yieldSoon applies instead while the loops leave no core for other goroutines.
	yieldSoon = 200 * time.Microsecond
)

const (
	// batchSize is the maximum number of events in a round. With fewer, clients would wake more often,
	// and fewer replies would share a write of the journal.
	batchSize = 64
	// A round flushes early after maxDelay, so that cheap requests do not wait for all costly ones. It
	// looks at the clock after every turnsPerLook turns.
	maxDelay     = 500 * time.Microsecond
	turnsPerLook = 8
)

func (l *loop) run(r *runner) {
	events := make([]unix.EpollEvent, batchSize)
	l.errand.shed()
	l.servePriority(r)
	l.flushDeferred(r)
	for yielded, mayPoll := time.Now(), false; !r.replaced.Load(); {
		n := l.wait(r, events, mayPoll)
		began := time.Now()
		// Nodes that share cores would delay each other if they polled for each other's answers.
		mayPoll = !l.round(r, events[:n], began)
		took := time.Since(began)
		l.busy.Add(int64(took))
		l.runErrand(r, n == batchSize || took > maxDelay)
		if ran := began.Sub(yielded) + took; ran > yieldAfter || ran > yieldSoon && l.pool.crowded.Load() {
			runtime.Gosched()
			yielded = time.Now()
		}
	}
}

// round serves the ready sockets, and flushes their outputs. It reports whether one of
// them had priority, as only links to other nodes do.
func (l *loop) round(r *runner, events []unix.EpollEvent, now time.Time) (servedPeer bool) {
	l.errand.open()
	priority := l.serve(r, events, now)
	if len(events) == batchSize {
		l.servePriority(r)
	}
	l.flushDeferred(r) // A replaced runner does so too, because the new one may be asleep.
	return priority
}

// serve gives each ready socket its turn, and reports whether a priority socket was among them.
func (l *loop) serve(r *runner, events []unix.EpollEvent, flushed time.Time) (priority bool) {
	for i, e := range events {
		if i > 0 && i%turnsPerLook == 0 && time.Since(flushed) > maxDelay {
			l.servePriority(r)
			l.flushDeferred(r)
			l.runErrand(r, true)
			l.errand.open()
			flushed = time.Now()
		}
		if r.replaced.Load() {
			break // epoll reports the remaining events to the new runner.
		}
		// The descriptor may have been reused meanwhile. A spurious event is harmless.
		if s := l.beginTurn(e.Fd); s != nil {
			priority = priority || s.priority.Load()
			l.dispatch(r, s, e.Events)
		}
	}
	return priority
}

// beginTurn returns the socket with the descriptor, or nil, and counts its turn.
func (l *loop) beginTurn(fd int32) *fdConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sockets[fd]
	if s != nil && s.turns.Add(1) == 1 {
		l.active = append(l.active, s)
	}
	return s
}

func (l *loop) takeActive() (active []*fdConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	active, l.active = l.active, nil
	return active
}

// servePriority gives the priority sockets a turn without asking epoll. After a full round or a change
// of runner, many events may be queued ahead of theirs.
func (l *loop) servePriority(r *runner) {
	l.mu.Lock()
	sockets := slices.Clone(l.priority)
	l.mu.Unlock()
	for _, s := range sockets {
		if !r.replaced.Load() {
			l.dispatch(r, s, unix.EPOLLIN)
		}
	}
}

func (l *loop) setPriority(s *fdConn, on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.priority = slices.DeleteFunc(l.priority, func(other *fdConn) bool { return other == s }); on {
		l.priority = append(l.priority, s)
	}
}

func (l *loop) dispatch(r *runner, s *fdConn, events uint32) {
	l.beginCall(r)
	s.handle(l, events)
	r.calls.Add(1)
}

// beginCall marks the start of a callback and wakes the watchdog to time it.
func (l *loop) beginCall(r *runner) {
	r.calls.Add(1)
	l.pool.wake()
}

func (l *loop) addDeferred(o Output) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deferred = append(l.deferred, o)
}

// flushDeferred is like Flush. It keeps its progress in the loop, so that a new runner can continue
// if one output is slow.
func (l *loop) flushDeferred(r *runner) {
	var begun write
	for {
		next, writes := l.nextDeferred(r, begun)
		if next == nil && len(writes) == 0 {
			return
		}
		l.beginCall(r)
		begun = write{output: next}
		if next != nil {
			begun.socket, begun.data = next.BeginWrite()
		} else {
			writeAll(writes)
			clear(writes)
		}
		r.calls.Add(1)
	}
}

// nextDeferred adds begun to the loop's writes, unless it is empty. It then returns the next output to
// begin. If there is none, or the writes have reached maxWrites, it returns the writes instead.
func (l *loop) nextDeferred(r *runner, begun write) (next Output, writes []write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(begun.data) > 0 {
		l.begun = append(l.begun, begun)
	}
	if len(l.deferred) == 0 || len(l.begun) == maxWrites {
		l.begun, r.writes = r.writes[:0], l.begun
		return nil, r.writes
	}
	next = l.deferred[0]
	l.deferred = slices.Delete(l.deferred, 0, 1)
	return next, nil
}

// watch changes the set of events that epoll reports for a socket.
func (l *loop) watch(s *fdConn, from, to uint32) error {
	fd := int32(s.fd) //nolint:gosec // descriptors are small
	op := unix.EPOLL_CTL_MOD
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case from == 0:
		op = unix.EPOLL_CTL_ADD
		l.sockets[fd] = s
	case to == 0:
		// Even with an empty set, epoll would keep reporting a hangup.
		op = unix.EPOLL_CTL_DEL
	}
	err := unix.EpollCtl(l.epoll, op, s.fd, &unix.EpollEvent{Events: to, Fd: fd})
	if to == 0 || from == 0 && err != nil {
		delete(l.sockets, fd)
	}
	return err
}
