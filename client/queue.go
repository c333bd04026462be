package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// WithMaxQueue makes an acquire fail with [CodeQueueFull] if it would have to wait behind n or more others.
// The server neither counts nor records that. So 0 suits a first try, before a caller prepares to wait.
//
// If the server is too old for it, 0 becomes a try, and for any other n the error matches [ErrRefused] and
// [errors.ErrUnsupported].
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
// The option has no effect if the server is too old for it.
func WithOffer() LockOption {
	return func(o *lockOptions) error {
		o.offer = true
		return nil
	}
}

// isExtended reports whether an acquire needs to know the server's abilities.
func (o *lockOptions) isExtended() bool {
	return o.pool != nil || o.bounded || o.offer || o.note != nil
}

// errAbilitiesUnknown means that an attempt could not be sent, and needs another connection.
var errAbilitiesUnknown = errors.New("the abilities of the active node are unknown")

// awaitAbilities returns the abilities of the server behind cn. Unlike can, it needs a definite answer.
func (cn *conn) awaitAbilities(ctx context.Context) ([]string, error) {
	a := cn.askAbilities()
	select {
	case <-a.answered:
		return a.names, nil
	default:
	}

	c := cn.link.client
	limited, cancel := c.withTimeout(ctx, max(firstAttemptTimeout, c.opts.pingTimeout))
	defer cancel()
	select {
	case <-a.answered:
		return a.names, nil
	case <-cn.closed:
	case <-limited.Done():
	}

	if ctx.Err() == nil {
		cn.close(errLate)
	}
	return nil, errAbilitiesUnknown
}

// prepareFor prepares the next attempt, with the extensions that the server behind cn has.
func (a *acquisition) prepareFor(ctx context.Context, cn *conn) error {
	o, req := &a.opts, &a.call.req
	if !o.isExtended() {
		a.prepare()
		return nil
	}

	abilities, err := cn.awaitAbilities(ctx)
	if err != nil {
		return err
	}

	a.prepare()
	// No waiter of a harness dies unnoticed, and its tests expect the next holder as soon as a release returns.
	req.Offer = o.offer && o.pool == nil && !a.client.harnessed() && slices.Contains(abilities, wire.AbilityOffer)
	req.Bounded = o.bounded && slices.Contains(abilities, wire.AbilityQueue)
	req.MaxQueue = o.maxQueue
	req.Note = nil
	if slices.Contains(abilities, wire.AbilityNote) { // The lock matters more than its note.
		req.Note = o.note
	}

	switch {
	case o.pool != nil && !slices.Contains(abilities, wire.AbilityPools):
		return a.tooOld(cn, tooOldForPools)
	case o.bounded && !req.Bounded && o.maxQueue > 0:
		return a.tooOld(cn, tooOldForQueue)
	case o.bounded && !req.Bounded:
		req.Wait = wire.Try
	}

	if o.pool != nil {
		return o.pool.prepare(req, o)
	}
	return nil
}

// tooOld returns the error for a server that lacks an ability. A standby says nothing about the active node.
func (a *acquisition) tooOld(cn *conn, detail string) error {
	if !a.client.router.isActive(cn) {
		a.client.router.noteError(cn, errors.New("not the active node, and "+detail))
		return errAbilitiesUnknown
	}
	a.client.count.refused.Add(1)
	return &RefusedError{Op: wire.OpAcquire, Key: a.key, Code: CodeOldPeer, detail: detail}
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
