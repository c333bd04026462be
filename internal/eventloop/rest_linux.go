package eventloop

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// rest is a socket that epoll does not watch for input until a given time. The loop keeps that time
// itself, because a timer of the runtime wakes several threads and would cost all that a rest saves.
type rest struct {
	socket *fdConn
	until  time.Time
}

func (s *fdConn) Rest() { s.restDue = true }

func (l *loop) beginRest(s *fdConn) {
	_ = s.watch(0, unix.EPOLLIN)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.ContainsFunc(l.rests, func(r rest) bool { return r.socket == s }) {
		l.rests = append(l.rests, rest{s, time.Now().Add(RestTime)})
	}
}

// timeout returns how many milliseconds the loop may sleep, or -1 for no limit.
func (l *loop) timeout() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.rests) == 0 {
		return -1
	}
	return int(RestTime.Milliseconds())
}

// endRests gives a turn to each socket whose rest is over, and reports whether there was one.
func (l *loop) endRests(r *runner, now time.Time) (ended bool) {
	for !r.replaced.Load() {
		s := l.nextRested(now)
		if s == nil {
			break
		}
		l.dispatch(r, s, unix.EPOLLIN)
		ended = true
	}
	return ended
}

// cancelRests lets epoll watch all resting sockets again. A replaced runner calls it, because its last
// callback may have begun a rest while the new runner already slept without a limit.
func (l *loop) cancelRests() {
	end := time.Now().Add(RestTime)
	for s := l.nextRested(end); s != nil; s = l.nextRested(end) {
		s.awaitInput()
	}
}

func (l *loop) nextRested(now time.Time) (s *fdConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.rests) > 0 && !now.Before(l.rests[0].until) {
		s = l.rests[0].socket
		l.rests = slices.Delete(l.rests, 0, 1)
	}
	return s
}
