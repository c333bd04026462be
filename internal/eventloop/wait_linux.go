package eventloop

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// pollTime is how long a loop looks for events before it sleeps. Waking a sleeping core takes
// longer than serving a request, above all in a virtual machine. So polling speeds up a nearby
// client that sends one request after the other by a third or more.
const pollTime = 100 * time.Microsecond

// maxPollPause is the most waits that a loop sleeps through before it tries polling again.
const maxPollPause = 1024

// poller decides whether a loop polls. It does so only while nearly all polls find an event, so an
// idle or lightly loaded process does not poll.
type poller struct {
	// pause is how many waits skip polling after a poll has found nothing.
	pause int
	// left counts down the waits of the current pause.
	left int
}

// due reports whether the next wait should poll.
func (p *poller) due() bool {
	p.left = max(p.left-1, -1)
	return p.left < 0
}

// note records the result of a poll.
func (p *poller) note(found bool) {
	if found {
		p.pause -= (p.pause + 7) / 8
	} else {
		p.left, p.pause = p.pause, min(2*p.pause+4, maxPollPause)
	}
}

// wait returns the number of events, which is 0 after a signal or at the end of a rest.
//
// It blocks its thread. Waiting in the runtime's poller instead would cost a third more for a
// single request.
func (l *loop) wait(r *runner, events []unix.EpollEvent, mayPoll bool) (n int) {
	if mayPoll && r.poller.due() {
		if n = l.pollOnce(events); n == 0 {
			n = l.poll(events)
			// To poll for a peer's answer costs more than it gains, so that counts as a poll in vain.
			r.poller.note(n > 0 && !l.isPriority(events[0].Fd))
		}
	}
	if n == 0 {
		n, _ = unix.EpollWait(l.epoll, events, -1)
	}
	return max(n, 0)
}

func (l *loop) isPriority(fd int32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sockets[fd]
	return s != nil && s.priority.Load()
}

func (l *loop) poll(events []unix.EpollEvent) (n int) {
	for began := time.Now(); n == 0 && time.Since(began) < pollTime; n = l.pollOnce(events) {
		_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) // The client may be waiting for this core.
	}
	return n
}

//nolint:gosec // the kernel fills events, and descriptors are small
func (l *loop) pollOnce(events []unix.EpollEvent) int {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}
