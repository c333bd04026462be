package eventloop

import (
	"sync/atomic"
	"time"
)

// maxErrand is the longest errand that a loop takes. Its sockets wait meanwhile, and beyond that time
// the saved wake-ups no longer matter.
const maxErrand = time.Millisecond

// errandSlot holds the errand of a loop's current round. It is nil while the loop takes none.
type errandSlot struct{ atomic.Pointer[func()] }

// vacant is the value of a slot that is open and empty.
var vacant = new(func())

func (s *fdConn) Offer(errand func(), expected time.Duration) (taken bool) {
	return expected <= maxErrand && s.loop.Load().errand.CompareAndSwap(vacant, &errand)
}

// open lets the slot take one errand. The runner that opens it must close it, or be replaced.
func (s *errandSlot) open() { s.CompareAndSwap(nil, vacant) }

// close returns the errand, or nil.
func (s *errandSlot) close() (errand func()) {
	if taken := s.Swap(nil); taken != nil {
		return *taken
	}
	return nil
}

// shed closes the slot of a loop that has no time after all, and gives the errand a goroutine.
func (s *errandSlot) shed() {
	if errand := s.close(); errand != nil {
		go errand()
	}
}

// runErrand ends a round that took the given time. After a long one, more requests are probably
// waiting, and should be decided while the errand runs.
func (l *loop) runErrand(r *runner, round time.Duration) {
	if round > maxDelay {
		l.errand.shed()
	} else if errand := l.errand.close(); errand != nil {
		l.beginCall(r)
		errand()
		r.calls.Add(1)
	}
}
