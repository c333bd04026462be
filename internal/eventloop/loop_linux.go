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
	epoll int
	// members counts the sockets assigned to the loop, registered or not.
	members atomic.Int64

	mu sync.Mutex
	// sockets are registered with epoll, by descriptor.
	sockets map[int32]*fdConn
	// priority sockets wait for at most one batch of events and one slow callback.
	priority []*fdConn
	// deferred functions run after the current batch of events.
	deferred []func()

	runner atomic.Pointer[runner]
	// idle reports whether the watchdog sleeps on wakeup because the loop has no work.
	idle   atomic.Bool
	wakeup chan struct{}
}

// runner is the goroutine that runs a loop, until the watchdog replaces it.
type runner struct {
	// calls grows before and after each callback, so it is odd while one runs.
	calls    atomic.Uint64
	replaced atomic.Bool
}

var loops struct {
	sync.Mutex
	all []*loop
}

// join assigns the socket to the loop with the fewest members, and reports whether there is a loop.
// There is one loop per two cores, and none on a single core: a loop that blocks in epoll keeps its
// core from other goroutines until the runtime notices.
func join(s *fdConn) (ok bool) {
	loops.Lock()
	defer loops.Unlock()
	for len(loops.all) < runtime.GOMAXPROCS(0)/2 {
		l, err := startLoop()
		if err != nil {
			break // The next socket tries again.
		}
		loops.all = append(loops.all, l)
	}
	for _, l := range loops.all {
		if s.loop == nil || l.members.Load() < s.loop.members.Load() {
			s.loop = l
		}
	}
	if s.loop != nil {
		s.loop.members.Add(1)
	}
	return s.loop != nil
}

func startLoop() (*loop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	l := &loop{epoll: epoll, sockets: make(map[int32]*fdConn), wakeup: make(chan struct{}, 1)}
	l.replaceRunner()
	go l.watchdog()
	return l, nil
}

// leave undoes join.
func (l *loop) leave(s *fdConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.members.Add(-1)
	l.priority = slices.DeleteFunc(l.priority, func(other *fdConn) bool { return other == s })
}

// yieldAfter is how long the loop runs before it yields to other goroutines. After 10 ms the
// runtime's monitor would check on it every 20 µs and take its core away at each system call.
const yieldAfter = 8 * time.Millisecond

// batchSize is the maximum number of events per call of epoll.
const batchSize = 16

func (l *loop) run(r *runner) {
	events := make([]unix.EpollEvent, batchSize)
	began := time.Now()
	// After a full batch or a change of runner, many events may be queued ahead of the priority
	// sockets. The loop then serves these without asking epoll.
	backlog := true
	defer l.runDeferred(r)
	for !r.replaced.Load() {
		if backlog {
			for _, s := range l.prioritySockets() {
				l.dispatch(r, s, unix.EPOLLIN)
			}
		}
		l.runDeferred(r)
		if time.Since(began) > yieldAfter {
			runtime.Gosched()
			began = time.Now()
		}
		n, err := unix.EpollWait(l.epoll, events, -1)
		if err != nil {
			continue // interrupted by a signal
		}
		for _, e := range events[:n] {
			// The descriptor may have been reused meanwhile. A spurious event is harmless.
			if s := l.find(e.Fd); s != nil {
				l.dispatch(r, s, e.Events)
			}
			if r.replaced.Load() {
				return // epoll reports the remaining events to the new runner.
			}
		}
		backlog = n == len(events)
	}
}

func (l *loop) prioritySockets() []*fdConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.priority)
}

func (l *loop) prioritize(s *fdConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.priority = append(l.priority, s)
}

func (l *loop) dispatch(r *runner, s *fdConn, events uint32) {
	l.beginCall(r)
	defer r.calls.Add(1)
	s.handle(events)
}

// beginCall marks the start of a callback and wakes the watchdog to time it.
func (l *loop) beginCall(r *runner) {
	r.calls.Add(1)
	if l.idle.Load() && l.idle.CompareAndSwap(true, false) {
		l.wakeup <- struct{}{}
	}
}

func (l *loop) addDeferred(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deferred = append(l.deferred, f)
}

// runDeferred runs the deferred functions. It takes them one at a time, so that a new runner can
// continue if one is slow.
func (l *loop) runDeferred(r *runner) {
	for f := l.nextDeferred(); f != nil; f = l.nextDeferred() {
		l.beginCall(r)
		f()
		r.calls.Add(1)
	}
}

func (l *loop) nextDeferred() (f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.deferred) > 0 {
		f = l.deferred[0]
		l.deferred = slices.Delete(l.deferred, 0, 1)
	}
	return f
}

// slowCall is roughly how long a callback may run before the watchdog replaces the runner.
const slowCall = 10 * time.Millisecond

// watchdog replaces the runner when a callback is slow, for example because it waits for a mutex or
// a blocked log. The runtime does the same for slow system calls.
func (l *loop) watchdog() {
	for {
		r := l.runner.Load()
		before := r.calls.Load()
		time.Sleep(slowCall)
		switch {
		case r.calls.Load() != before:
		case before%2 == 1:
			l.replaceRunner()
		default:
			l.idle.Store(true)
			if r.calls.Load() == before || !l.idle.CompareAndSwap(true, false) {
				<-l.wakeup
			}
		}
	}
}

// replaceRunner starts a new runner. The old one exits when its callback returns.
func (l *loop) replaceRunner() {
	next := new(runner)
	if last := l.runner.Swap(next); last != nil {
		last.replaced.Store(true)
	}
	go l.run(next)
}

func (l *loop) find(fd int32) *fdConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sockets[fd]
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
