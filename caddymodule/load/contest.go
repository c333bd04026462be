package load

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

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
func (p *Contender) Gaps() *Histogram { return &p.gaps }

// Next implements [Script].
func (p *Contender) Next(l *Conn, s *Slot) error {
	switch s.Answered() {
	case wire.OpAcquire:
		return p.granted(l, s)
	case wire.OpRelease:
		l.Count()
	}
	if s.Answered() == noOp || !p.contest.stopped.Load() {
		l.Acquire(s)
	}
	return nil
}

func (p *Contender) granted(l *Conn, s *Slot) error {
	c := p.contest
	if c.held.Swap(true) {
		return fmt.Errorf("the key %q was granted with token %s while another client held it", s.key, s.Token())
	}
	if !c.last.isBelow(s.Token()) {
		return fmt.Errorf("the key %q was granted with token %s after token %s", s.key, s.Token(), c.last.text())
	}
	c.last.set(s.Token())
	if released := c.released.Load(); released != 0 {
		p.gaps.Add(l.now - time.Duration(released))
	}
	c.held.Store(false)
	c.released.Store(int64(sinceEpoch()))
	l.Release(s)
	return nil
}
