package load

import (
	"sync/atomic"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Script chooses the requests of a connection's slots. Connections may share one only if its
// documentation allows that.
type Script interface {
	// Next is called for each slot at the start and after each successful reply. It calls Acquire
	// or Release, or neither if the slot is done. On a connection from [Dial], it blocks the other
	// connections of the event loop.
	Next(*Conn, *Slot) error
}

// Pairs is a script that acquires and releases each slot's key until it is stopped, and at least
// once. Its units are pairs. Connections may share it.
type Pairs struct{ stopped atomic.Bool }

// Stop makes every slot end after its current pair.
func (p *Pairs) Stop() { p.stopped.Store(true) }

// Next implements [Script].
func (p *Pairs) Next(c *Conn, s *Slot) error {
	if s.Answered() == wire.OpAcquire {
		c.Release(s)
		return nil
	}
	if s.Answered() == wire.OpRelease {
		c.Count()
	}
	if s.Answered() == noOp || !p.stopped.Load() {
		c.Acquire(s)
	}
	return nil
}
