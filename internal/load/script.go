package load

import (
	"fmt"
	"sync/atomic"
	"time"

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

// Contest is the shared state of the connections that contend for one key.
type Contest struct {
	stopped  atomic.Bool
	held     atomic.Bool
	last     token        // token of the latest grant; guarded by held
	released atomic.Int64 // when the latest release was sent, since epoch, or 0
}

// Stop makes every connection end after its current pair.
func (c *Contest) Stop() { c.stopped.Store(true) }

// Contender is the script of one connection in a contest. It acquires and releases the key until
// the contest is stopped, and at least once. Its units are handovers. Each connection needs its own
// Contender and must have one slot.
type Contender struct {
	contest *Contest
	gaps    Histogram
}

// NewContender returns the script for one more connection.
func (c *Contest) NewContender() *Contender { return &Contender{contest: c} }

// Gaps returns the times from sending a release on any connection to reading the next grant on this
// one. Read it only after the connection's Run has returned.
func (c *Contender) Gaps() *Histogram { return &c.gaps }

// Next implements [Script].
func (c *Contender) Next(conn *Conn, s *Slot) error {
	switch s.Answered() {
	case wire.OpAcquire:
		return c.granted(conn, s)
	case wire.OpRelease:
		conn.Count()
	}
	if s.Answered() == noOp || !c.contest.stopped.Load() {
		conn.Acquire(s)
	}
	return nil
}

func (c *Contender) granted(conn *Conn, s *Slot) error {
	contest := c.contest
	if contest.held.Swap(true) {
		return fmt.Errorf("the key %q was granted with token %s while another client held it", s.key, s.Token())
	}
	if !contest.last.isBelow(s.Token()) {
		return fmt.Errorf("the key %q was granted with token %s after token %s", s.key, s.Token(), contest.last.text())
	}
	contest.last.set(s.Token())
	if released := contest.released.Load(); released != 0 {
		c.gaps.Add(conn.now - time.Duration(released))
	}
	contest.held.Store(false)
	contest.released.Store(int64(sinceEpoch()))
	conn.Release(s)
	return nil
}
