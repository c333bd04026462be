package client

import (
	"context"
	"fmt"
	"math"
	"time"
)

// WithMaxQueue makes an acquire fail with [CodeQueueFull] if it would have to wait behind n or more others.
// The server neither counts nor records that. So 0 suits a first try, before a caller prepares to wait.
func WithMaxQueue(n int) LockOption {
	return func(o *lockOptions) error {
		if n < 0 || n > math.MaxInt32 {
			return fmt.Errorf("queue of %d waiters: must be from 0 to %d", n, math.MaxInt32)
		}
		o.bounded = true
		o.maxQueue = uint32(n)
		return nil
	}
}

// WithOffer makes the server check that a waiter is alive before it grants the key, at the cost of a round
// trip. A process that freezes while it waits then delays the others for seconds, and not for its lease.
// A release of the key just before the waiter's turn saves that round trip. Pools always check.
func WithOffer() LockOption {
	return func(o *lockOptions) error {
		o.offer = true
		return nil
	}
}

// noteOffer records that the acquire's turn has come. The server is usable, so any earlier outage is over.
func (a *acquisition) noteOffer() {
	a.offered = true
	a.searchStart = time.Time{}
	a.failures = 0
}

// nextConn returns the connection for the next attempt. An offer is answered where it arrived, because the
// server takes silence there for the client's death.
func (a *acquisition) nextConn(ctx context.Context) (*conn, error) {
	if a.offered {
		a.offered = false
		if !a.conn.draining.Load() && a.client.router.isActive(a.conn) {
			return a.conn, ctx.Err()
		}
	}
	return a.pick(ctx, a.client)
}
