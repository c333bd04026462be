package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// abandonedAcquires lists finished acquires that had an unanswered attempt. A partitioned node may
// have granted that attempt. If the node becomes active again, it keeps the key locked for a caller
// that never saw the grant, so the replay cancels these acquires.
type abandonedAcquires struct {
	mu   sync.Mutex
	list []abandonedAcquire
}

type abandonedAcquire struct {
	// keys has the key, or the members of a pool.
	keys []string
	tag  uint64
	// oldConns are the connections of the unanswered attempts. lastConn is the connection of the
	// final attempt, and lastClosed its closed channel.
	oldConns   []uint64
	lastConn   uint64
	lastClosed <-chan struct{}
	lease      time.Duration
	// expires is when any lease granted to the acquire has ended.
	expires int64
}

// toAbandon returns the record to pass to Client.abandon when the acquire and its lock have ended.
// It returns nil if no earlier attempt went unanswered. last may be nil.
func (a *acquisition) toAbandon(oldConns []uint64, last *conn) *abandonedAcquire {
	if len(oldConns) == 0 {
		return nil
	}
	record := &abandonedAcquire{keys: []string{a.key}, tag: a.call.req.Tag, oldConns: slices.Clone(oldConns), lease: a.opts.firstLease()}
	if a.opts.pool != nil {
		record.keys = slices.Clone(a.opts.pool.keys)
	}
	if last != nil {
		record.lastConn, record.lastClosed = last.number, last.closed
	}
	return record
}

// only removes the keys that are not wanted, and returns a, which may be nil.
func (a *abandonedAcquire) only(wanted func(key string) bool) *abandonedAcquire {
	if a != nil {
		a.keys = slices.DeleteFunc(a.keys, func(key string) bool { return !wanted(key) })
	}
	return a
}

// toGiveUp returns the connections to give up before cancelling the acquire.
func (a *abandonedAcquire) toGiveUp() []uint64 {
	select {
	case <-a.lastClosed:
		return append(slices.Clip(a.oldConns), a.lastConn)
	default:
		return a.oldConns
	}
}

func (a *abandonedAcquires) clear() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.list = nil
}

// anyLasts reports whether one of the acquires may still have a lease.
func (a *abandonedAcquires) anyLasts(now int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.list, func(acquire abandonedAcquire) bool { return acquire.expires > now })
}

// maxAbandoned limits abandonedAcquires. A broken connection adds one entry per pending acquire.
const maxAbandoned = 1024

// abandon remembers an acquire for the length of its lease. It ignores nil.
func (c *Client) abandon(a *abandonedAcquire) {
	if a == nil {
		return
	}
	all, now := &c.abandoned, c.now()
	a.expires = now + int64(a.lease)
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = slices.DeleteFunc(all.list, func(old abandonedAcquire) bool { return old.expires <= now })
	if len(all.list) == maxAbandoned {
		all.list = slices.Delete(all.list, 0, 1)
	}
	all.list = append(all.list, *a)
}

// abandon abandons the acquire of an ended lock, unless its cancellation would free the key before
// the time of WithAtLeast.
func (l *Lock) abandon(record *abandonedAcquire) {
	if l.keptUntil() == 0 {
		l.client.abandon(record)
	}
}

// releaseAndAbandon is sendRelease for a lock whose acquire was resent. It abandons the acquire only
// afterwards, because a cancellation that overtook the release would make that report a loss.
func (l *Lock) releaseAndAbandon(ctx context.Context, lease time.Duration) error {
	c, record := l.client, l.toAbandon
	changesBefore := c.router.countChanges()
	err := l.sendRelease(ctx, lease)
	l.abandon(record)

	answered := err == nil || errors.Is(err, ErrNotHeld)
	if answered && l.keptUntil() == 0 && c.router.countChanges() != changesBefore {
		// A node became active during the release, so its replay has missed the acquire.
		ic := c.newCancellation(l.key, record.tag)
		ic.oldConns = slices.Clone(record.toGiveUp())
		c.background(func() { ic.retryCancel(record.lease) })
	}
	return err
}

// cancelAbandoned cancels all abandoned acquires at the server behind cn.
func (c *Client) cancelAbandoned(cn *conn) error {
	c.abandoned.mu.Lock()
	list := slices.Clone(c.abandoned.list)
	c.abandoned.mu.Unlock()
	for _, a := range list {
		for _, key := range a.keys {
			req := wire.Request{Op: wire.OpCancel, Tag: c.newTag(), Target: a.tag, Key: []byte(key)}
			if err := cn.post(c.lifetime, &req, a.toGiveUp()); err != nil {
				return err
			}
		}
	}
	return nil
}
