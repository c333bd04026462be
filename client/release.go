package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// releaseTimeout is how long a caller waits for a release. The release then continues in the
	// background if the lease is known to last longer.
	releaseTimeout = 5 * time.Second
	// cleanupTimeout is how long a caller waits for its release or cancellation if its context has
	// ended or its lock is lost. The request then continues in the background.
	cleanupTimeout = time.Second
)

// errNotWorthWaiting ends the wait for the release of a lost lock. Close does not wait for a server
// either, because the lease has most likely expired.
var errNotWorthWaiting = errors.New("the lock is already lost")

// Release releases the lock that token holds, even if another process acquired it. For a lock of
// this client use [Lock.Release], which also ends the Lock. Under access rules, the lock of another
// identity requires the "release" right. Without it the error matches [ErrRefused].
//
// The client retries for 5 seconds, in the background once ctx has ended. If ctx has already ended,
// Release still waits up to a second for the reply. The client knows the lease of its own locks, and
// retries their releases until it expires.
//
// The error matches [ErrNotHeld] if the token does not hold the key, and also [ErrTaken] if another
// token does. After an unanswered attempt, which may have released the lock, Release returns nil
// instead. [ErrUnavailable] or the context's error means that no reply arrived, so the lock may
// stay held until its lease expires. [ErrClosed] means that nothing was sent.
func (c *Client) Release(ctx context.Context, key string, token uint64) error {
	return c.releaseByToken(ctx, key, token, 0)
}

func (c *Client) releaseByToken(ctx context.Context, key string, token uint64, outcome wire.Outcome) error {
	if err := checkKey(wire.OpRelease, key); err != nil {
		return fmt.Errorf("release %q: %w", key, err)
	}
	if err := c.beginCall(); err != nil {
		return fmt.Errorf("release %q: %w", key, err)
	}
	defer c.endOp()
	ic := idempotentCall{op: wire.OpRelease, key: key, token: token, client: c, outcome: outcome, endsRun: outcome != 0}
	return ic.release(ctx, c.leaseLeftOf(key, token))
}

// leaseLeftOf returns the remaining lease of a token, or 0 unless this client holds its lock.
func (c *Client) leaseLeftOf(key string, token uint64) time.Duration {
	for _, l := range c.locks.holders(key) {
		if l.token == token {
			return l.LeaseLeft()
		}
	}
	return 0
}

// release runs a release, or the renewal that takes its place. lease is the remaining lease, or 0
// if unknown.
func (ic *idempotentCall) release(ctx context.Context, lease time.Duration) error {
	ic.attemptTimeout, ic.searchTimeout, ic.duringClose = firstAttemptTimeout, releaseTimeout, true
	ctxErr := ctx.Err()
	if ctxErr != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
	}
	res, err := ic.run(ctx)
	if err == nil {
		err = ic.finishRelease(&res, lease)
	} else if isContextError(err) {
		ic.searchTimeout = max(releaseTimeout, lease)
		ic.duringClose = context.Cause(ctx) != errNotWorthWaiting
		ic.client.releaseInBackground(*ic, lease)
	} else if lease > releaseTimeout && errors.Is(err, ErrUnavailable) {
		// The caller has already waited for releaseTimeout, so Close does not wait again.
		ic.searchTimeout, ic.duringClose = lease, false
		ic.client.releaseInBackground(*ic, lease)
	}
	switch {
	case err == nil:
		return nil
	case ctxErr != nil && isContextError(err):
		err = ctxErr
	}
	return fmt.Errorf("release %q: %w", ic.key, err)
}

// releaseInBackground continues a release after its caller has returned.
func (c *Client) releaseInBackground(ic idempotentCall, lease time.Duration) {
	c.background(func() {
		res, err := ic.run(c.lifetime)
		if err == nil {
			err = ic.finishRelease(&res, lease)
		}
		if err != nil {
			c.logFailedRelease(ic.key, ic.token, err)
		}
	})
}

// logFailedRelease logs a failed release whose error no caller receives.
func (c *Client) logFailedRelease(key string, token uint64, err error) {
	c.opts.log.Warn("could not release a lock: it will expire with its lease",
		"key", key, "token", wire.FormatToken(token), "error", err)
}

// finishRelease records a successful release, or returns the error in res. "Not held" is a success
// if an earlier attempt may have released the lock.
func (ic *idempotentCall) finishRelease(res *result, lease time.Duration) error {
	c := ic.client
	notHeld := res.code == wire.CodeNotHeld || res.code == wire.CodeTaken
	if res.kind == wire.KindError && !(notHeld && ic.attempts > 1) {
		return ic.refusal(res)
	}
	c.count.released.Add(1)

	switch {
	case ic.keepUntil != 0: // A replay would free the key too early.
	case lease == 0:
		c.recent.add(ic.key, ic.token, res.received)
	default:
		c.recent.addWithLease(ic.key, ic.token, res.received, lease)
	}
	return nil
}

// Release ends the lock and releases it at the server. The lock has ended even if Release returns
// an error, so there is no need to retry. With [WithAtLeast], the server keeps the key for the rest
// of that time.
//
// If ctx has already ended, Release still sends the request and waits up to a second for the reply.
// If ctx ends or 5 seconds pass without a reply, the client retries in the background until a
// server replies, the lease expires or the client is closed. For a lost lock, Release waits for at
// most a second.
//
// The error matches [ErrLost] if the lock was lost, even if only this request reveals that, and
// [ErrReleased] if it was detached or ended by [Client.Close]. It matches [ErrUnavailable] or the
// context's error if no reply has arrived yet. A second Release does nothing and returns nil.
func (l *Lock) Release(ctx context.Context) error {
	// Register before ending the lock, so that Close either finds the lock or waits for this call.
	l.client.inflight.Add(1)
	defer l.client.endOp()
	left, _ := l.look()
	if earlier := l.end(ErrReleased); earlier != nil {
		return l.releaseEnded(ctx, earlier)
	}
	if l.toAbandon != nil {
		return l.notHeldAsLost(l.releaseAndAbandon(ctx, left))
	}
	return l.notHeldAsLost(l.sendRelease(ctx, left))
}

// releaseEnded is Release for a lock that had already ended with reason.
func (l *Lock) releaseEnded(ctx context.Context, reason error) error {
	l.mu.Lock()
	l.givenUp = true
	repeated := reason == ErrReleased && !l.detached
	l.mu.Unlock()
	if repeated {
		return nil
	}
	l.releaseLost(ctx)
	return fmt.Errorf("release %q: %w", l.key, reason)
}

// sendRelease releases an ended lock at the server. lease is its remaining lease, or 0 if unknown.
func (l *Lock) sendRelease(ctx context.Context, lease time.Duration) error {
	began := l.client.startEvent()
	ic := idempotentCall{op: wire.OpRelease, key: l.key, token: l.token, client: l.client, owner: l.owner}
	ic.outlastsRefusal, ic.endsRun = true, l.isRun()
	ic.outcome = l.currentOutcome()
	l.renewInstead(ctx, &ic)
	err := ic.release(ctx, lease)
	l.emit(EventRelease, began, err)
	return err
}

// notHeldAsLost turns the NotHeldError of a release into a LostError.
func (l *Lock) notHeldAsLost(err error) error {
	if notHeld, ok := errors.AsType[*NotHeldError](err); ok {
		l.client.count.lost.Add(1)
		return fmt.Errorf("release %q: %w", l.key, &LostError{Key: l.key, Token: l.token, Reason: notHeld})
	}
	return err
}

// releaseLost cleans up after a lost lock. It abandons the acquire, and releases a lock that
// expired only by the client's clock, because an unanswered renewal may have extended it.
func (l *Lock) releaseLost(ctx context.Context) {
	l.mu.Lock()
	needsRelease := l.needsRelease
	l.needsRelease = false
	var record *abandonedAcquire
	if errors.Is(l.err, ErrLost) { // A cancel would release a detached lock.
		record, l.toAbandon = l.toAbandon, nil
	}
	l.mu.Unlock()
	l.abandon(record)
	if !needsRelease || l.client.beginOp() != nil {
		return
	}
	defer l.client.endOp()
	ctx, cancel := context.WithTimeoutCause(ctx, cleanupTimeout, errNotWorthWaiting)
	defer cancel()
	// The caller reports the loss, whatever the server replies.
	_ = l.sendRelease(ctx, l.currentLease())
}

// discardUnstarted is like discard, and tells the server that the grants were no run of a job.
func (c *Client) discardUnstarted(ctx context.Context, locks []*Lock) {
	for _, l := range locks {
		l.setOutcome(wire.OutcomeUnstarted)
	}
	c.discard(ctx, locks...)
}

// discard releases the locks of a failed acquire. It waits only briefly for the replies.
func (c *Client) discard(ctx context.Context, locks ...*Lock) {
	released := make(chan struct{})
	c.background(func() {
		defer close(released)
		for i, err := range releaseEach(c.lifetime, locks) {
			locks[i].logIfUnreleased(err)
		}
	})
	ctx, cancel := cleanupContext(ctx)
	defer cancel()
	select {
	case <-released:
	case <-ctx.Done():
	}
}

// logIfUnreleased logs an error of Release, unless it says that the lock was already gone.
func (l *Lock) logIfUnreleased(err error) {
	if err != nil && !errors.Is(err, ErrLost) && !errors.Is(err, ErrReleased) {
		l.client.logFailedRelease(l.key, l.token, err)
	}
}

// releaseUnattended is sendRelease without a caller, so it logs a failure.
func (l *Lock) releaseUnattended(lease time.Duration) {
	if err := l.sendRelease(l.client.lifetime, lease); err != nil {
		l.client.logFailedRelease(l.key, l.token, err)
	}
}
