package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// renewals is the state of a lock that has been renewed. Most locks never need it.
type renewals struct {
	renewing chan struct{} // a semaphore, full during a renewal
	// unansweredConns are the connections on which a renewal may still be in transit. unansweredLease
	// is the shortest lease among those renewals, and unansweredAt is when the last of them ended. All
	// three are guarded by renewing.
	unansweredConns []uint64
	unansweredLease time.Duration
	unansweredAt    int64
	// renewalErr is the last failure since the last successful renewal, or errLate while the first
	// attempt has no result. It is guarded by Lock.mu.
	renewalErr error
	// confirmed reports whether a renewal has succeeded. It is guarded by Lock.mu.
	confirmed bool
	// byTick reports whether a tick is renewing the lock. It is guarded by Lock.mu.
	byTick bool
}

// isTickRenewing and prepareRenewals need l.mu.

func (l *Lock) isTickRenewing() bool { return l.renewals != nil && l.byTick }

func (l *Lock) prepareRenewals() {
	if l.renewals == nil {
		l.renewals = &renewals{renewing: make(chan struct{}, 1)}
	}
}

// renewal is what a renewal asks for. A limit, as in wire.Request, raises the lock's limit.
type renewal struct {
	lease time.Duration
	limit uint32
}

// tick renews or expires the lock. It runs in the goroutine of the lock's timer.
func (l *Lock) tick() {
	for l.Err() == nil && l.claimRenewal() {
		l.renewOnSchedule()
		l.mu.Lock()
		l.byTick = false
		l.mu.Unlock()
	}
}

// claimRenewal reports whether a renewal is due that no other tick has begun. It resets the lock's
// timer, which ends the lock if that renewal takes too long.
func (l *Lock) claimRenewal() (isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isDue = !l.isTickRenewing() && l.client.now() >= l.renewAt
	if isDue {
		l.prepareRenewals()
		l.byTick = true
	}
	l.setTimerLocked()
	return isDue
}

// renewOnSchedule performs an automatic renewal. The lock is lost only if the server reports it as
// not held. Any other failure is retried until lostAt.
func (l *Lock) renewOnSchedule() {
	c := l.client
	c.inflight.Add(1) // Unlike beginOp, this lets renewals continue while Close waits for the work.
	defer c.endOp()
	err := l.renew(l.Context(), renewal{})
	switch {
	case err == nil:
		c.count.renewed.Add(1)
	case l.Err() == nil:
		c.count.renewalFailures.Add(1)
		c.opts.log.Warn("could not renew a lock", "key", l.key, "token", wire.FormatToken(l.token), "error", err)
		l.scheduleRetry(err)
	}
}

// scheduleRenewalNow makes a renewal due immediately, unless the lock has ended.
func (l *Lock) scheduleRenewalNow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewAt = min(l.renewAt, l.client.now())
	l.setTimerLocked()
}

// scheduleRetry schedules the next attempt after a renewal failed with err. A refusal is likely to
// recur, so it gets a longer pause.
func (l *Lock) scheduleRetry(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.client.now()
	pause := int64(min(retryInterval, l.lease/10+time.Millisecond))
	if errors.Is(err, ErrRefused) {
		pause = max(pause, (l.lostAt()-now)/10)
	}
	if limit := l.client.opts.maxRenewalInterval; limit != 0 {
		pause = min(pause, int64(limit))
	}
	l.renewAt = now + pause
}

// leaseIfDue returns the lease to renew for, or 0 if a Renew has made the renewal unnecessary.
func (l *Lock) leaseIfDue() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.client.now() < l.renewAt {
		return 0
	}
	return l.lease
}

func (l *Lock) currentLease() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lease
}

func (l *Lock) wasRenewed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.renewals != nil && l.confirmed
}

func (l *Lock) renewsItself() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.autoRenew
}

// endedWith is like Err, but does not expire the lock.
func (l *Lock) endedWith() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

func (l *Lock) currentExpiry() expiry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.expiry()
}

// Renew renews the lock with a new lease that starts now, which may move its deadline earlier.
// Automatic renewals use the new lease from then on. The lease must be positive and is rounded up
// to whole milliseconds. It cannot cut the time of [WithAtLeast] short.
//
// The error matches [ErrLost] if the lock is lost, even if only this request reveals that,
// [ErrReleased] if it was released or detached, and [ErrRefused] if the server does not allow the
// lease. It matches [ErrUnavailable] or the context's error if no reply arrived. In that case, and
// while Renew waits for the reply, the earlier of the old and the new deadline applies.
func (l *Lock) Renew(ctx context.Context, lease time.Duration) error {
	l.client.yieldToClock()
	lease, err := wireDuration("lease", lease)
	if err == nil {
		err = l.renewForCaller(ctx, renewal{lease: lease})
	}
	if err != nil {
		return fmt.Errorf("renew %q: %w", l.key, err)
	}
	return nil
}

// renewForCaller runs renew as an operation, unless the context, the lock or the client has ended.
func (l *Lock) renewForCaller(ctx context.Context, r renewal) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := l.Err(); err != nil {
		return err
	}
	if err := l.client.beginOp(); err != nil {
		return err
	}
	defer l.client.endOp()
	if l.bounds != nil {
		return l.renewUntilEnd(ctx, r)
	}
	return l.renew(ctx, r)
}

// renewUntilEnd is like renew, but gives up when the lock ends. With WithAtLeast the token outlives
// the Lock, so a later attempt would override the final renewal.
func (l *Lock) renewUntilEnd(ctx context.Context, r renewal) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.Context(), cancel)()
	if err := l.renew(ctx, r); err != nil {
		return cmp.Or(l.endedWith(), err)
	}
	return nil
}

// renew requests a new lease. A lease of 0 stands for the current lease, and is only sent if a
// renewal is still due. Renewals of one lock run one at a time, so that the client knows which the
// server applied last.
func (l *Lock) renew(ctx context.Context, r renewal) error {
	if err := l.beginRenewal(ctx); err != nil {
		return err
	}
	defer func() { <-l.renewing }()
	if err := l.endedWith(); err != nil {
		return err
	}
	if r.lease == 0 {
		r.lease = l.leaseIfDue()
		if r.lease == 0 {
			return nil
		}
	}
	began := l.client.startEvent()
	l.noteRenewal(errLate)
	err := l.loseIfGone(l.requestLease(ctx, r))
	l.noteRenewal(err)
	if !errors.Is(l.endedWith(), ErrReleased) { // a release interrupts the renewal, which is no failure
		l.emit(EventRenew, began, err)
	}
	return err
}

// noteRenewal updates renewalErr. A missing reply and the end of a context say less than an earlier
// failure, and do not replace it.
func (l *Lock) noteRenewal(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !isContextError(err) && (err != errLate || l.renewalErr == nil) {
		l.renewalErr = err
	}
}

// requestLease is the part of renew that needs the semaphore l.renewing.
func (l *Lock) requestLease(ctx context.Context, r renewal) error {
	ic := idempotentCall{op: wire.OpKeep, key: l.key, token: l.token, lease: l.coverAtLeast(r.lease), limit: r.limit, client: l.client}
	ic.lock, ic.owner = l, l.owner
	ic.extends = l.borrowed
	ic.oldExpiry = l.currentExpiry()
	ic.duringClose = l.work() != nil
	res, err := l.sendRenewal(ctx, &ic)
	if err == nil && res.kind != wire.KindError {
		return l.renewed(ic.answeredSent, r.lease, ic.lease)
	}
	if err == nil {
		err = ic.refusal(&res)
		ic.countAttempt(-1) // only this attempt was refused; an earlier one may have succeeded
	}
	if l.renewsItself() && l.currentExpiry() != ic.oldExpiry {
		l.scheduleRenewalNow()
	}
	return err
}

// sendRenewal runs ic. If a shorter renewal is still in transit, it could arrive later and shorten
// the lease unnoticed, so this one must overtake it.
func (l *Lock) sendRenewal(ctx context.Context, ic *idempotentCall) (result, error) {
	overtaking := ic.lease > l.unansweredLease
	if overtaking {
		l.overtake(ic)
	}
	ic.searchTimeout = l.client.opts.unavailableAfter
	ic.attemptTimeout = max(time.Millisecond, min(firstAttemptTimeout, l.currentLease()/6))
	res, err := ic.run(ctx)
	if err == nil && overtaking {
		l.unansweredConns = nil
	}
	if len(ic.unanswered) > 0 {
		l.noteUnanswered(ic)
		l.unansweredAt = l.client.now()
	}
	return res, err
}

// noteUnanswered records the connections on which an attempt of ic may still be in transit.
func (l *Lock) noteUnanswered(ic *idempotentCall) {
	if l.unansweredConns == nil || ic.lease < l.unansweredLease {
		l.unansweredLease = ic.lease
	}
	l.unansweredConns = append(l.unansweredConns, ic.unanswered...)
	l.unansweredConns = l.unansweredConns[max(0, len(l.unansweredConns)-maxOldConns):]
}

// beginRenewal acquires the semaphore l.renewing.
func (l *Lock) beginRenewal(ctx context.Context) error {
	l.mu.Lock()
	l.prepareRenewals()
	renewing := l.renewing
	l.mu.Unlock()
	select {
	case renewing <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// renewed records a successful renewal, unless the lock has ended meanwhile. granted exceeds lease
// while WithAtLeast requires it.
func (l *Lock) renewed(sent int64, lease, granted time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	l.lease = lease
	l.applyExpiry(l.expiryOf(sent, granted))
	l.renewAt, l.confirmed = noLimit, true
	if l.autoRenew {
		l.renewAt = l.renewalOf(sent, lease)
	}
	l.setTimerLocked()
	return nil
}

// setExpiry changes the end of the lease, unless the lock has ended.
func (l *Lock) setExpiry(e expiry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil && e != l.expiry() {
		l.applyExpiry(e)
		l.setTimerLocked()
	}
}

// Renew gives the lock that token holds a new lease that starts now, even if another process
// acquired the lock. The token does not change. For a lock of this client use [Lock.Renew], which
// also updates [Lock.Deadline]. The lease must be positive and is rounded up to whole milliseconds.
//
// The error matches [ErrNotHeld] if the token does not hold the key, and also [ErrTaken] if another
// token does. After [ErrUnavailable], [ErrRefused], [ErrClosed] or the context's error, the lease
// may or may not have changed.
func (c *Client) Renew(ctx context.Context, key string, token uint64, lease time.Duration) error {
	return c.renewByToken(ctx, &idempotentCall{op: wire.OpKeep, key: key, token: token, client: c}, lease)
}

func (c *Client) renewByToken(ctx context.Context, ic *idempotentCall, lease time.Duration) (err error) {
	ic.lease, err = wireDuration("lease", lease)
	if err == nil {
		_, err = ic.runAsOp(ctx)
	}
	if err != nil {
		return fmt.Errorf("renew %q: %w", ic.key, err)
	}
	return nil
}
