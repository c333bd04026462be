package eventloop

import (
	"os"

	"golang.org/x/sys/unix"
)

// watch turns epoll events on and off.
func (s *fdConn) watch(on, off uint32) error {
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	if s.watched&^off|on == s.watched {
		return nil // Nearly every turn ends here.
	}

	select {
	case <-s.closing:
		on = 0 // The descriptor may soon be reused.
	default:
	}
	to := s.watched&^off | on
	if to == s.watched {
		return nil
	}
	if err := s.loop.Load().watch(s, s.watched, to); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	s.watched = to
	return nil
}

// moveTo hands the socket to another loop, unless it has priority. Both loops may give it a turn
// meanwhile, as two runners of one loop may.
func (s *fdConn) moveTo(to *loop) {
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	from := s.loop.Load()
	if from == to || s.priority.Load() {
		return
	}
	if s.watched != 0 {
		if to.watch(s, 0, s.watched) != nil {
			return
		}
		_ = from.watch(s, s.watched, 0)
	}
	s.loop.Store(to)
}

// handle is called by a loop with the socket's epoll events.
func (s *fdConn) handle(l *loop, events uint32) {
	hangup := events&(unix.EPOLLHUP|unix.EPOLLERR) != 0
	if hangup || events&unix.EPOLLIN != 0 {
		s.readable(l)
	}
	if hangup || events&unix.EPOLLOUT != 0 {
		_ = s.watch(0, unix.EPOLLOUT)
		s.out.signal()
	}
}

func (s *fdConn) readable(l *loop) {
	if !s.readyMu.TryLock() {
		// Another runner is still in the callback. It turns EPOLLIN back on when it returns.
		_ = s.watch(0, unix.EPOLLIN)
		if !s.readyMu.TryLock() {
			return
		}
	}
	s.caller = l
	more := s.ready != nil && s.ready()
	if !more {
		s.ready = nil
	}
	s.readyMu.Unlock()

	if more && s.watch(unix.EPOLLIN, 0) == nil {
		return
	}
	// The input now belongs to the goroutine that waits in Serve or Read.
	_ = s.watch(0, unix.EPOLLIN)
	s.in.signal()
}

func (s *fdConn) Prioritize() { s.setPriority(true) }

func (s *fdConn) setPriority(on bool) {
	s.watchMu.Lock()
	defer s.watchMu.Unlock()
	if s.priority.Swap(on) != on {
		s.loop.Load().setPriority(s, on)
	}
}

func (s *fdConn) Defer(o Output) { s.caller.addDeferred(o) }
