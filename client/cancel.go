package client

import (
	"context"
	"errors"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// waiterExpiry is how long a server keeps a silent waiter by default: client_timeout plus
// reconnect_grace.
const waiterExpiry = 20 * time.Second

// cancel removes a failed acquire from the server, whether it waits there or was granted. It
// returns cause, and does nothing if cause is nil.
func (a *acquisition) cancel(ctx context.Context, cause error) error {
	if cause == nil || a.conn == nil && len(a.oldConns) == 0 && !a.opts.pool.mayHoldSome() {
		return cause
	}
	a.client.abandon(a.toAbandon(a.oldConns, a.conn))
	ic := a.client.newCancellation(a.key, a.call.req.Tag)
	ic.prefer, ic.oldConns = a.conn, a.oldConns
	ic.members = a.call.req.Members
	if a.conn != nil {
		ic.acquiredOn = a.conn
		ic.oldConns = append(ic.oldConns, a.conn.number)
	}
	if !errors.Is(cause, ErrUnavailable) {
		cleanupCtx, cancel := cleanupContext(ctx)
		defer cancel()
		if _, err := ic.run(cleanupCtx); !isContextError(err) {
			return cause
		}
	}
	later, lease := ic, a.opts.firstLease() // a copy, so that ic escapes to the heap only on this path
	a.client.background(func() { later.retryCancel(lease) })
	return cause
}

// newCancellation returns the call that cancels the acquire with the given tag.
func (c *Client) newCancellation(key string, tag uint64) idempotentCall {
	ic := idempotentCall{op: wire.OpCancel, key: key, target: tag, client: c}
	ic.searchTimeout, ic.duringClose, ic.outlastsRefusal = noLimit, true, true
	return ic
}

// cleanupContext returns the context for cleaning up after an operation. It ignores the
// cancellation of ctx but keeps its deadline.
func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return withoutCancelWithin(ctx, cleanupTimeout)
}

// retryCancel retries a cancellation until both the waiter and any lease granted to it must have
// expired.
func (ic *idempotentCall) retryCancel(lease time.Duration) {
	ctx, cancel := context.WithTimeout(ic.client.lifetime, waiterExpiry+lease)
	defer cancel()
	if _, err := ic.run(ctx); err != nil {
		ic.client.opts.log.Warn("could not cancel an acquire: if granted, it will expire with its lease",
			"key", ic.key, "error", err)
	}
	if att := ic.interrupted; att.call != nil {
		att.conn.forget(att.call)
	}
}

// awaitCancellation waits for the reply to an attempt of a cancellation, and returns the finished attempt.
// If ctx ends first, the attempt stays pending, and the next run goes on waiting for it.
//
// A late attempt costs its connection, because the acquire may still be in transit there. A redial would
// add to the load of a slow server, so the attempt gets as long as a ping. A client that is closing has no
// such time, and must still free the key behind a half-open connection.
func (ic *idempotentCall) awaitCancellation(ctx context.Context, att attempt) (attempt, error) {
	c := ic.client
	ic.interrupted = attempt{}
	patience, stopping := max(firstAttemptTimeout, c.opts.pingTimeout), c.stopping
	for {
		select {
		case event := <-att.call.events:
			if event == eventDone {
				return att, nil
			}
		case <-stopping:
			patience, stopping = firstAttemptTimeout, nil
		case <-ctx.Done():
			ic.interrupted = att
			return attempt{}, ctx.Err()
		case <-time.After(patience - time.Duration(c.now()-att.call.sent)):
			att.conn.close(errLate)
			ic.oldConns = append(ic.oldConns, att.conn.number)
			att.call.drain(true)
			return att, nil
		}
	}
}
