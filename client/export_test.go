package client

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Suspend has the client notice, when it looks next, that the machine was suspended for d.
func (c *Client) Suspend(d time.Duration) { c.ahead.Add(-int64(d)) }

// leftovers collects the findings of a conservation check.
type leftovers []string

func (f *leftovers) addIf(found bool, format string, args ...any) {
	if found {
		*f = append(*f, fmt.Sprintf(format, args...))
	}
}

// Leftovers lists the connections, requests, locks and orphans that the client keeps without
// a use for them. A closed client has a use for none but orphans. All goroutines of the
// client must be blocked or gone.
func (c *Client) Leftovers() []string {
	var found leftovers
	c.checkConnections(&found)
	c.checkOrphans(&found, c.checkLocks(&found))
	select {
	case <-c.closed:
		s := c.Stats()
		found.addIf(c.inflight.Load() != 0, "%d calls in flight after Close", c.inflight.Load())
		found.addIf(s.Connections != 0 || s.Active != 0 || s.Held != 0, "connections or locks after Close: %+v", s)
		found.addIf(s.Dials != s.Connects+s.DialFailures, "dials without an outcome: %+v", s)
		found.addIf(c.locks.timer.Stop(), "the timer for new locks runs after Close")
	default:
	}
	return found
}

func (c *Client) checkConnections(found *leftovers) {
	c.routes.mu.Lock()
	defer c.routes.mu.Unlock()
	found.addIf(len(c.routes.notes) > 0, "%d log lines were never written", len(c.routes.notes))
	var acquires int64
	for n := range c.routes.open {
		n.mu.Lock()
		found.addIf(n.err != nil || c.life.Err() != nil, "connection %d is listed as open after its end", n.n)
		found.addIf(n.link.conn != n && !n.outlived.Load(), "connection %d was replaced and will never be closed", n.n)
		for tag, k := range n.pending {
			if k.req.Op == wire.OpAcquire {
				acquires++
			}
			// The probe of hasDoneAll targets itself and belongs to no call.
			abandoned := k.req.Tag != tag || c.inflight.Load() == 0 && k.req.Target != tag
			found.addIf(abandoned, "request %d is pending on connection %d without a caller", tag, n.n)
		}
		n.mu.Unlock()
	}
	found.addIf(acquires > c.inflight.Load(), "%d acquires are pending for %d calls", acquires, c.inflight.Load())
}

// checkLocks returns the locks that the client lists.
func (c *Client) checkLocks(found *leftovers) (listed []*Lock) {
	c.locks.mu.Lock()
	for l := c.locks.young; l != nil; l = l.younger {
		listed = append(listed, l)
	}
	found.addIf(len(listed) != c.locks.youngs, "%d new locks are counted as %d", len(listed), c.locks.youngs)
	for _, l := range c.locks.old {
		listed = append(listed, l)
	}
	c.locks.mu.Unlock()
	for _, l := range listed {
		l.mu.Lock()
		found.addIf(l.err != nil, "the lock on %q is listed after its end", l.key)
		l.mu.Unlock()
	}
	return listed
}

func (c *Client) checkOrphans(found *leftovers, held []*Lock) {
	c.orphans.mu.Lock()
	defer c.orphans.mu.Unlock()
	found.addIf(len(c.orphans.list) > maxOrphans, "%d orphans exceed the limit", len(c.orphans.list))
	listed := make(map[uint64]bool)
	for _, o := range c.orphans.list {
		found.addIf(listed[o.tag], "the orphan of %q is listed twice", o.key)
		listed[o.tag] = true
	}
	for _, l := range held {
		found.addIf(l.orphan != nil && listed[l.orphan.tag], "the held lock on %q is listed as an orphan", l.key)
	}
}

// Leftovers lists the parts of a lock that still run. Call it after Close.
func (l *Lock) Leftovers() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var found leftovers
	found.addIf(l.err == nil, "the lock on %q has not ended", l.key)
	found.addIf(l.timer != nil && l.timer.Stop(), "the timer of the lock on %q runs", l.key)
	found.addIf(len(l.keeping) > 0, "a keep of %q never finished", l.key)
	found.addIf(l.ctx != nil && l.ctx.Err() == nil, "the context of the lock on %q has not ended", l.key)
	return found
}
