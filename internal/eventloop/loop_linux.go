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
	epoll int

	mu sync.Mutex
	// sockets are registered with epoll, by descriptor.
	sockets map[int32]*fdConn
	// priority sockets wait for at most one round and one slow callback.
	priority []*fdConn
	// deferred outputs are flushed at the end of the round.
	deferred []Output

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
}

func startLoop(p *pool) (*loop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	l := &loop{pool: p, epoll: epoll, sockets: make(map[int32]*fdConn)}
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

// yieldAfter is how long a loop runs before it yields to other goroutines. After 10 ms the runtime
// would preempt it, and take its core away while it waits in epoll.
//
// Reliance: The runtime preempts a goroutine after 10 ms. Only CPU time depends on it. See
// TestRuntimePreemptsAfterTenMilliseconds.
const yieldAfter = 8 * time.Millisecond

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
	// Finish the round of the previous runner.
	l.errand.shed()
	l.servePriority(r)
	l.flushDeferred(r)

	buf := make([]unix.EpollEvent, batchSize)
	yielded := time.Now()
	for !r.replaced.Load() {
		events := l.wait(buf)

		began := time.Now()
		l.round(r, events, began)
		took := time.Since(began)
		l.busy.Add(int64(took))
		l.runErrand(r, len(events) == batchSize || took > maxDelay)

		if began.Sub(yielded)+took > yieldAfter {
			runtime.Gosched()
			yielded = time.Now()
		}
	}
}

// wait returns the next events, or none after a signal. It blocks its thread, because waiting in the
// runtime's poller would cost a third more for a single request.
func (l *loop) wait(buf []unix.EpollEvent) []unix.EpollEvent {
	n, _ := unix.EpollWait(l.epoll, buf, -1)
	return buf[:max(n, 0)]
}

// round gives each ready socket its turn, and flushes their outputs.
func (l *loop) round(r *runner, events []unix.EpollEvent, began time.Time) {
	l.errand.open()
	flushed := began
	for i, e := range events {
		if i > 0 && i%turnsPerLook == 0 && time.Since(flushed) > maxDelay {
			l.flushEarly(r)
			flushed = time.Now()
		}
		if r.replaced.Load() {
			break // epoll reports the remaining events to the new runner.
		}
		// The descriptor may have been reused meanwhile. A spurious event is harmless.
		if s := l.socket(e.Fd); s != nil {
			l.dispatch(r, s, e.Events)
			l.pool.deal(s)
		}
	}

	if len(events) == batchSize {
		l.servePriority(r)
	}
	l.flushDeferred(r) // A replaced runner does so too, because the new one may be asleep.
}

// flushEarly does in the middle of a long round what is otherwise done at its end.
func (l *loop) flushEarly(r *runner) {
	l.servePriority(r)
	l.flushDeferred(r)
	l.runErrand(r, true)
	l.errand.open()
}

// socket returns the socket with the descriptor, or nil.
func (l *loop) socket(fd int32) *fdConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sockets[fd]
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
	l.priority = slices.DeleteFunc(l.priority, func(other *fdConn) bool { return other == s })
	if on {
		l.priority = append(l.priority, s)
	}
}

func (l *loop) dispatch(r *runner, s *fdConn, events uint32) {
	l.beginCall(r)
	s.handle(l, events)
	r.endCall()
}

// beginCall marks the start of a callback and wakes the watchdog to time it.
func (l *loop) beginCall(r *runner) {
	r.calls.Add(1)
	l.pool.wake()
}

func (r *runner) endCall() { r.calls.Add(1) }

func (l *loop) addDeferred(o Output) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deferred = append(l.deferred, o)
}

// flushDeferred takes one output at a time, so that a new runner can continue if one is slow.
func (l *loop) flushDeferred(r *runner) {
	for o := l.nextDeferred(); o != nil; o = l.nextDeferred() {
		l.beginCall(r)
		o.TryFlush()
		r.endCall()
	}
}

// nextDeferred removes the first deferred output and returns it, or nil if there is none.
func (l *loop) nextDeferred() Output {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.deferred) == 0 {
		return nil
	}
	next := l.deferred[0]
	l.deferred = slices.Delete(l.deferred, 0, 1)
	return next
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
