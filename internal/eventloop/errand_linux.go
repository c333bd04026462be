package eventloop

import (
	"sync/atomic"
	"time"
)

const (
	// maxErrand is the longest errand that a loop takes. Its sockets wait meanwhile, and beyond that
	// time the saved wake-ups no longer matter.
	maxErrand = time.Millisecond
	// briefErrand is about the cost of waking a goroutine, so even a busy loop runs such an errand.
	briefErrand = 50 * time.Microsecond
)

type errand struct {
	run      func()
	expected time.Duration
}

// errandSlot holds the errand of a loop's current round. It is nil while the loop takes none.
type errandSlot struct{ atomic.Pointer[errand] }

// vacant is the value of a slot that is open and empty.
var vacant = new(errand)

func (s *fdConn) Offer(run func(), expected time.Duration) (taken bool) {
	return expected <= maxErrand && s.loop.Load().errand.CompareAndSwap(vacant, &errand{run, expected})
}

// open lets the slot take one errand. The runner that opens it must close it, or be replaced.
func (s *errandSlot) open() { s.CompareAndSwap(nil, vacant) }

// close returns the errand, or nil.
func (s *errandSlot) close() *errand {
	if e := s.Swap(nil); e != vacant {
		return e
	}
	return nil
}

// shed gives a goroutine to the errand that a replaced runner has left.
func (s *errandSlot) shed() {
	if e := s.close(); e != nil {
		go e.run()
	}
}

// runErrand closes the slot and runs its errand. A busy loop has more requests waiting, which it should
// decide meanwhile, so it leaves the errand to a goroutine.
func (l *loop) runErrand(r *runner, busy bool) {
	switch e := l.errand.close(); {
	case e == nil:
	case busy && e.expected > briefErrand:
		go e.run()
	default:
		l.beginCall(r)
		e.run()
		r.endCall()
	}
}
