package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// stableAfter separates outages. If a connection breaks after an acquire has waited on it for
	// this long, the acquire gets a fresh timeout for finding a server.
	stableAfter = time.Second
	// maxOldConns limits how many connections an acquire or a lock remembers to give up.
	maxOldConns = 256
	// maxLateGrants is how many grants in a row an acquire may fail to confirm. A takeover or a pause costs
	// one or two, but a lease that is too short for the round trip costs all.
	maxLateGrants = 5
)

// Acquire waits for key and returns the lock. By default it waits until ctx ends and requests
// [DefaultLease]. The client renews the lease after each third of it, until the lock is released,
// detached or lost. See [WithWait], [WithLease], [WithMargin] and [WithoutRenewal]. The lock
// outlives ctx.
//
// Locks are exclusive, unless acquired with [Shared] or [Limit]. They are not reentrant. Each
// acquire is a holder of its own, so a caller can wait for itself. The client logs a warning
// the first time that an acquire waits for one of its own locks.
//
// If the key was not granted within the wait, the error is a [*HeldError], which names the holder
// and matches [ErrHeld] and [ErrTimeout]. Other errors match [ErrUnavailable] if no server was
// usable (see [WithUnavailableAfter]), [ErrRefused], [ErrLeaseTooShort], [ErrClosed] or the context's error.
//
// A failed acquire holds nothing and leaves the queue. If ctx has a deadline, Acquire cancels its
// request shortly before it, in order to return in time. If no server confirms the cancellation,
// the client retries it in the background.
func (c *Client) Acquire(ctx context.Context, key string, opts ...LockOption) (*Lock, error) {
	return c.acquire(ctx, key, wire.Forever, opts)
}

// TryAcquire is like [Client.Acquire], but fails with [ErrHeld] if it would have to queue for the
// key. It still waits for a usable server.
func (c *Client) TryAcquire(ctx context.Context, key string, opts ...LockOption) (*Lock, error) {
	return c.acquire(ctx, key, wire.Try, opts)
}

func (c *Client) acquire(ctx context.Context, key string, wait time.Duration, opts []LockOption) (*Lock, error) {
	if c.harnessed() {
		c.holdClock()
		defer c.endOp()
	}
	o, err := makeLockOptions(wait, opts)
	if err != nil {
		return nil, acquireError(key, err)
	}
	l, err := c.acquireKey(ctx, key, o)
	if err != nil {
		return nil, err
	}
	if err := c.declareJob(ctx, key, &o, l); err != nil {
		c.discard(ctx, l)
		return nil, err
	}
	l.enforceBounds(o.atMost)
	return l, nil
}

// acquireKey acquires key and reports the outcome to the hooks.
func (c *Client) acquireKey(ctx context.Context, key string, o lockOptions) (*Lock, error) {
	began := c.startEvent()
	l, err := c.acquireConfirmed(ctx, key, o)
	err = acquireError(key, err)
	c.emitAcquire(ctx, key, began, l, err)
	return l, err
}

// acquireError adds the key to the error of an acquire.
func acquireError(key string, err error) error {
	if _, hasKey := err.(*HeldError); hasKey || err == nil {
		return err
	}
	return fmt.Errorf("acquire %q: %w", key, err)
}

// acquireConfirmed acquires key, and starts over if a grant turns out not to be safe to use.
func (c *Client) acquireConfirmed(ctx context.Context, key string, o lockOptions) (*Lock, error) {
	if err := checkKey(wire.OpAcquire, key); err != nil {
		return nil, err
	}
	var late lateGrants
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if late.count == maxLateGrants {
			return nil, late.tooShort(o.lease, o.margin)
		}
		began := c.now()
		if l, err := c.acquireOnce(ctx, key, o, began, &late); err != errUnconfirmed {
			return l, err
		}
		o.wait = o.waitAfter(time.Duration(c.now() - began))
	}
}

var errUnconfirmed = errors.New("the grant was not confirmed")

// lateGrants counts the grants of one acquire that no server confirmed in time.
type lateGrants struct {
	count int
	// roundTrip is the shortest time that one of them took. It may include a wait for another holder.
	roundTrip time.Duration
}

func (g *lateGrants) add(res *result) {
	took := time.Duration(res.received - res.notBefore)
	if g.count == 0 || took < g.roundTrip {
		g.roundTrip = took
	}
	g.count++
}

func (g *lateGrants) tooShort(lease, margin time.Duration) error {
	terms := lease.String()
	if margin > 0 {
		terms += ", less a margin of " + margin.String() + ","
	}
	roundTrip := (g.roundTrip + time.Millisecond - 1).Truncate(time.Millisecond)
	return fmt.Errorf("%w: the lease of %s ran out %d times in a row before a server confirmed it, at a round trip of up to %s; use a longer lease",
		ErrLeaseTooShort, terms, g.count, roundTrip)
}

// acquireOnce runs one acquire and the confirmation of its grant as one operation.
func (c *Client) acquireOnce(ctx context.Context, key string, o lockOptions, began int64, late *lateGrants) (*Lock, error) {
	if err := c.beginCall(); err != nil {
		return nil, err
	}
	defer c.endOp()
	if c.harnessed() { // Suspend holdClock, because a queued acquire must count once.
		c.inflight.Add(-1)
		defer c.inflight.Add(1)
	}
	a := acquisition{client: c, key: key, opts: o, began: began}
	a.setPatience()
	a.call = c.newCall(wire.OpAcquire, c.newAcquireTag(began), key)
	defer c.freeCall(a.call)
	a.setCancelAt(ctx)
	if c.harnessed() { // A harness has no sweeps.
		a.checkReentry()
	}
	l, err := a.run(ctx)
	switch {
	case err != nil:
		return nil, c.explainDoubt(a.explainDeadline(err))
	case l.owner.copied.Load(): // leaveToCopy may have missed the lock
		_ = l.lose(ErrCopied)
		return nil, errUnconfirmed
	case l.deadlineGuessed && !l.confirm(ctx):
		late.add(&a.call.result)
		return nil, errUnconfirmed
	}
	return l, nil
}

// acquisition is the state of one acquire. Every attempt has the same tag, so the server treats a
// resent request as the same acquire.
type acquisition struct {
	serverPicker
	client *Client
	key    string
	opts   lockOptions
	call   *call
	began  int64
	// cancelAt is when to cancel the acquire in order to return by the context's deadline, or
	// noLimit.
	cancelAt int64
	// waitShortened reports whether cancelAt shortened the wait of the current attempt.
	waitShortened bool
	// conn carries the current attempt. oldConns are the connections of earlier attempts that got
	// no reply.
	conn     *conn
	oldConns []uint64
	// offered reports whether the attempt on conn was answered with an offer.
	offered bool
}

// setCancelAt reserves a tenth of the context's remaining time, at most 50 ms, for cancelling.
func (a *acquisition) setCancelAt(ctx context.Context) {
	a.cancelAt = noLimit
	if deadline, ok := ctx.Deadline(); ok && !a.client.harnessed() {
		left := time.Duration(a.client.clock.instantOf(deadline) - a.began)
		a.cancelAt = a.began + int64(left-min(left/10, 50*time.Millisecond))
	}
}

// run sends attempts until the acquire is granted or fails.
func (a *acquisition) run(ctx context.Context) (*Lock, error) {
	for {
		cn, err := a.nextConn(ctx)
		if err != nil {
			return nil, a.cancel(ctx, err)
		}
		if err := a.prepare(); err != nil {
			return nil, a.cancel(ctx, err)
		}
		if cn.send(ctx, a.call, a.oldConns) != nil {
			if err := a.sendFailed(ctx, cn); err != nil {
				return nil, a.cancel(ctx, err)
			}
			continue
		}
		a.conn = cn
		if err := a.await(ctx); err != nil {
			return nil, a.cancel(ctx, err)
		}
		if l, done, err := a.handleResult(ctx); done {
			return l, a.cancel(ctx, err)
		}
	}
}

// prepare fills in the next attempt, with the remaining wait and the reply deadline. Only an unlimited
// wait has no deadline.
func (a *acquisition) prepare() error {
	req, now := &a.call.req, a.began
	if isFirst := a.searchStart.IsZero() && a.conn == nil; !isFirst {
		now = a.client.now()
	}
	a.call.sent = now
	req.Lease, req.Limit = a.opts.firstLease(), a.opts.limit
	req.Wait, a.waitShortened = a.opts.waitAfter(time.Duration(now-a.began)), false
	if a.cancelAt != noLimit && req.Wait != wire.Try {
		if left := max(wire.Try, time.Duration(a.cancelAt-now)); left < req.Wait {
			req.Wait, a.waitShortened = left, true
		}
	}
	a.call.deadline = a.cancelAt
	if req.Wait < wire.MaxWait {
		a.call.deadline = min(a.cancelAt, now+int64(req.Wait+a.client.opts.pingTimeout))
	}

	o := &a.opts
	req.Note, req.Bounded, req.MaxQueue = o.note, o.bounded, o.maxQueue
	if o.pool != nil {
		return o.pool.prepare(req, o)
	}
	// No waiter of a harness dies unnoticed, and its tests expect the next holder as soon as a release returns.
	req.Offer = o.offer && !a.client.harnessed()
	return nil
}

// sendFailed handles a failed send on cn. It returns nil if the acquire should retry.
func (a *acquisition) sendFailed(ctx context.Context, cn *conn) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if a.client.closing.Load() {
		return ErrClosed
	}
	a.noteFailure(cn)
	return nil
}

// await waits for the result of the current attempt. It returns an error if ctx ends or cancelAt
// passes first.
func (a *acquisition) await(ctx context.Context) error {
	if _, err := a.call.wait(ctx, nil); err != nil {
		a.conn.forget(a.call)
		return err
	}
	if a.call.result.err != errLate {
		return nil
	}
	if a.client.now() >= a.cancelAt {
		return context.DeadlineExceeded
	}
	// The reply is overdue. The server may still answer pings, so monitor would not notice.
	a.conn.close(errLate)
	return nil
}

// handleResult returns the lock or the error that ends the acquire. If done is false, the acquire
// must be resent.
func (a *acquisition) handleResult(ctx context.Context) (l *Lock, done bool, err error) {
	res := &a.call.result
	if res.kind != wire.KindError && res.kind != wire.KindMoved {
		a.noteQueued()
	}
	switch {
	case res.err != nil && a.client.closing.Load():
		return nil, true, ErrClosed
	case res.err != nil:
		a.noteUnanswered()
		a.opts.pool.noteInterruption()
		return nil, false, nil
	case a.client.router.shouldRetry(a.conn, res):
		a.noteDoubt(res.detailsOrZero().Doubt)
		a.noteFailure(a.conn)
		a.conn = nil
		a.opts.pool.noteInterruption()
		return nil, false, nil
	case res.kind == wire.KindOffered:
		a.noteOffer()
		return nil, false, nil
	}
	oldConns, last := a.oldConns, a.conn
	a.conn, a.oldConns = nil, nil
	switch res.kind {
	case wire.KindGranted:
		l, err = a.newLock(ctx, res, last.identity, grant{a.key, res.token, a.opts.limit})
		if l != nil {
			l.toAbandon = a.toAbandon(oldConns, last)
		}
	case wire.KindMembers:
		l, err = a.grantedMembers(ctx, res, oldConns, last)
	case wire.KindTimeout:
		a.client.abandon(a.toAbandon(oldConns, last))
		err = a.timedOut(ctx, last)
	default:
		// Only this attempt was refused. An earlier one may still wait or hold the key.
		a.oldConns = oldConns
		if res.code != CodeQueueFull {
			a.client.count.refused.Add(1)
		}
		err = a.opts.pool.nameMember(a.refusedError(ctx, last, res.code), res)
	}
	return l, true, err
}

// noteUnanswered records that the current attempt will get no reply, because its connection broke
// or its server is no longer active.
func (a *acquisition) noteUnanswered() {
	if now := a.client.now(); now < a.call.deadline && now-a.call.sent >= int64(stableAfter) {
		a.searchStart, a.failures = time.Time{}, 0
	}
	if len(a.oldConns) == maxOldConns {
		a.oldConns = a.oldConns[1:]
	}
	a.oldConns = append(a.oldConns, a.conn.number)
	a.noteFailure(a.conn)
	a.conn = nil
}

func (a *acquisition) timedOut(ctx context.Context, cn *conn) error {
	switch pool := a.opts.pool; {
	case pool != nil && pool.usable < pool.take:
		return ErrTooFewMembers
	case a.waitShortened:
		return context.DeadlineExceeded
	}
	a.client.count.timedOut.Add(1)
	return a.heldError(ctx, cn)
}
