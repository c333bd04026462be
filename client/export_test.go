package client

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Supervising is the option of "caddylock run".
var Supervising Option = supervising

// Borrow returns the handle of a step under "caddylock run --token".
var Borrow = (*Client).borrow

// DialNetwork is the default dialer.
var DialNetwork = dialNetwork

// WithLookupTime replaces the default dialer with one that spends d on the lookup, and then calls dial.
func WithLookupTime(d time.Duration, dial DialFunc) Option {
	return func(o *options) error {
		o.customDialer = false
		o.dial = func(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error) {
			select {
			case <-time.After(d):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			lookedUp()
			return dial(ctx, network, addr)
		}
		return nil
	}
}

// Suspend makes the client find that the machine was suspended for d.
func (c *Client) Suspend(d time.Duration) { c.shiftClocks(d, d) }

// StepWallClock makes the client find that the wall clock was set forward by d.
func (c *Client) StepWallClock(d time.Duration) { c.shiftClocks(d, 0) }

func (c *Client) shiftClocks(wall, suspended time.Duration) {
	c.clock.mu.Lock()
	defer c.clock.mu.Unlock()
	base, read := *c.clock.base.Load(), c.clock.suspended
	base.wall -= int64(wall)
	c.clock.base.Store(&base)
	c.clock.suspended = func() (time.Duration, bool) {
		total, known := read()
		return total + suspended, known
	}
}

// SetBootClock gives the client a system that does or does not report suspensions.
func (c *Client) SetBootClock(present bool) {
	c.clock.mu.Lock()
	defer c.clock.mu.Unlock()
	total := c.clock.base.Load().suspended
	c.clock.suspended = func() (time.Duration, bool) { return total, present }
}

// SweepIsSet reports whether the timer of the sweeps runs, and stops it.
func (c *Client) SweepIsSet() bool { return c.locks.timer.Stop() }

// leftovers collects the findings of a leak check.
type leftovers []string

func (f *leftovers) addIf(found bool, format string, args ...any) {
	if found {
		*f = append(*f, fmt.Sprintf(format, args...))
	}
}

// Leftovers lists leaked connections, requests, locks and abandoned acquires. A closed client may
// keep only abandoned acquires. All goroutines of the client must be blocked or gone.
func (c *Client) Leftovers() []string {
	var found leftovers
	c.checkConnections(&found)
	c.checkAbandoned(&found, c.checkLocks(&found))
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
	c.router.mu.Lock()
	defer c.router.mu.Unlock()
	found.addIf(len(c.router.queuedLogs) > 0, "%d log lines were never written", len(c.router.queuedLogs))
	var acquires int64
	for cn := range c.router.open {
		cn.mu.Lock()
		found.addIf(cn.err != nil || c.lifetime.Err() != nil, "connection %d is listed as open after its end", cn.number)
		found.addIf(cn.link.conn != cn && !cn.draining.Load(), "connection %d was replaced and will never be closed", cn.number)
		for tag, cl := range cn.pending {
			if cl.req.Op == wire.OpAcquire {
				acquires++
			}
			// The request of a barrier targets itself and belongs to no operation.
			leaked := cl.req.Tag != tag || c.inflight.Load() == 0 && cl.req.Target != tag
			found.addIf(leaked, "request %d is pending on connection %d without a caller", tag, cn.number)
		}
		cn.mu.Unlock()
	}
	found.addIf(acquires > c.inflight.Load(), "%d acquires are pending for %d calls", acquires, c.inflight.Load())
}

// checkLocks checks the lock set and returns its locks.
func (c *Client) checkLocks(found *leftovers) (listed []*Lock) {
	c.locks.mu.Lock()
	listed = appendList(nil, c.locks.fresh)
	for _, head := range c.locks.old {
		listed = appendList(listed, head)
	}
	found.addIf(len(listed) != c.locks.count, "%d locks are counted as %d", len(listed), c.locks.count)
	c.locks.mu.Unlock()
	for _, l := range listed {
		l.mu.Lock()
		found.addIf(l.err != nil, "the lock on %q is listed after its end", l.key)
		l.mu.Unlock()
	}
	return listed
}

func (c *Client) checkAbandoned(found *leftovers, held []*Lock) {
	c.abandoned.mu.Lock()
	defer c.abandoned.mu.Unlock()
	found.addIf(len(c.abandoned.list) > maxAbandoned, "%d abandoned acquires exceed the limit", len(c.abandoned.list))
	listed := make(map[uint64]bool)
	for _, a := range c.abandoned.list {
		found.addIf(listed[a.tag], "the abandoned acquire of %q is listed twice", a.keys)
		listed[a.tag] = true
	}
	for _, l := range held {
		found.addIf(l.toAbandon != nil && listed[l.toAbandon.tag], "the acquire of the held lock on %q is listed as abandoned", l.key)
	}
}

// Leftovers lists the parts of a lock that still run. Call it after Close.
func (l *Lock) Leftovers() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var found leftovers
	found.addIf(l.err == nil, "the lock on %q has not ended", l.key)
	found.addIf(l.timer != nil && l.timer.Stop(), "the timer of the lock on %q runs", l.key)
	found.addIf(l.bounds != nil && l.bounds.atMost != nil && l.bounds.atMost.Stop(), "the at-most timer of %q runs", l.key)
	found.addIf(l.renewals != nil && len(l.renewing) > 0, "a renewal of %q never finished", l.key)
	found.addIf(l.ctx != nil && l.ctx.Err() == nil, "the context of the lock on %q has not ended", l.key)
	return found
}
