package client

import (
	"context"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Lock is an acquired lock. It ends exactly once, by being released, detached or lost. It is safe
// for concurrent use.
//
// A lock can expire right after the program has checked it, for example during a pause. A resource
// that must never have two writers should check [Lock.Token]. See package
// [github.com/caddylock/caddylock/client/fence].
type Lock struct {
	client *Client
	owner  *identity // the identity to which the lock was granted
	key    string
	token  uint64
	values context.Context // the context of the acquire, used only for its values
	// toAbandon is passed to Client.abandon on release. It is usually nil.
	toAbandon *abandonedAcquire
	bounds    *holdBounds // nil without WithAtLeast and WithAtMost
	grantedAt int64
	margin    time.Duration // as given to WithMargin; see marginOf
	limit     uint32        // as in wire.Request
	// deadlineGuessed reports whether the lease may have expired before the grant arrived. See
	// startLease.
	deadlineGuessed bool
	// isJob reports whether the acquire used a pool or WithMonitor.
	isJob bool
	// borrowed reports whether another process acquired the lock, so that no renewal may shorten it.
	borrowed bool

	mu       sync.Mutex
	lease    time.Duration
	deadline int64
	notice   int64     // how long before deadline the holder is told
	renewAt  int64     // when the next renewal is due, or noLimit
	timer    lockTimer // nil until the lock needs its own; see lockSet
	err      error     // why the lock ended; nil while it is held
	// stopWork cancels the context of the function of Do or DoAll. It is nil without one.
	stopWork context.CancelCauseFunc
	// done, ctx and renewals are created on first use.
	done   chan struct{}
	ctx    context.Context
	cancel context.CancelCauseFunc
	*renewals

	// These flags are guarded by mu. They sit next to sharesTimer to save padding.
	autoRenew bool
	// detached reports whether Detach was called before the lock ended.
	detached bool
	// reported is set once the hooks know of the acquire.
	reported bool
	// needsRelease reports whether the lock expired by the client's clock, so that the server may
	// still hold it.
	needsRelease bool
	// outcome goes with the release, unless it is 0.
	outcome wire.Outcome
	// givenUp reports whether Release was called after the lock had ended.
	givenUp bool

	// Membership in a list of lockSet, guarded by lockSet.mu.
	sharesTimer bool
	next, prev  *Lock
}

// grant is one key that a reply has granted.
type grant struct {
	key   string
	token uint64
	limit uint32 // as in wire.Request
}

// newLock creates the Lock for a grant. If the client is closing, it releases the grant instead.
func (a *acquisition) newLock(ctx context.Context, res *result, owner *identity, g grant) (*Lock, error) {
	l := &Lock{
		client: a.client, owner: owner, key: g.key, token: g.token,
		lease: a.opts.lease, margin: a.opts.margin, autoRenew: a.opts.renew || a.opts.provisional, values: ctx,
		limit: g.limit, grantedAt: res.received, bounds: a.opts.boundsFrom(res.received),
		isJob: a.opts.pool != nil || a.opts.monitor != 0,
	}
	mayHaveWaited := a.call.req.Wait != wire.Try && a.opts.pool == nil // A pool grants only on arrival.
	l.startLease(a.call.req.Lease, res.notBefore, res.received, mayHaveWaited)
	dueSoon := min(l.renewAt, l.lostAt())-res.received < int64(2*ownTimerAfter)
	if !a.client.locks.add(l) { // the lock's timer may fire from here on
		a.client.background(func() { l.releaseUnattended(0) })
		return nil, ErrClosed
	}
	a.client.count.acquired.Add(1)
	if dueSoon || a.client.harnessed() {
		l.setTimer()
	}
	return l, nil
}

// startLease sets the deadline and the first renewal of a lease that began between earliest and
// latest.
//
// The two are far apart if the acquire waited on a quiet connection. The lock is then renewed at
// once to get an exact deadline, even without autoRenew. Until then, the client guesses that at
// least half of the time until the loss remains. An acquire that could not wait needs no guess,
// because the server decided it on arrival.
//
// A grant that took over half of the time until the loss counts as a guess too, because a renewal
// that is as slow would come too late.
func (l *Lock) startLease(lease time.Duration, earliest, latest int64, waited bool) {
	start := earliest
	if half := int64(lease-l.marginOf(lease)) / 2; waited && latest-earliest > half {
		start, l.deadlineGuessed = latest-half, true
	}
	l.applyExpiry(l.expiryOf(start, lease))

	switch {
	case latest-earliest > int64(l.lease/10):
		l.renewAt = latest
	case l.autoRenew:
		l.renewAt = l.renewalOf(earliest, l.lease)
	default:
		l.renewAt = noLimit
	}
}

// confirm renews a lock with a guessed deadline and reports whether a server has confirmed it.
// Without this check, a process that was paused while it waited could work alongside the next
// holder. The guess only limits the wait for the reply, and no caller sees it. If the renewal fails
// or ctx ends, confirm releases the lock. The caller must have called beginOp.
func (l *Lock) confirm(ctx context.Context) (held bool) {
	renewCtx, cancel := l.untilLost(ctx)
	defer cancel()
	_ = l.renewForCaller(renewCtx, renewal{})
	if ctx.Err() == nil && l.Err() == nil && l.wasRenewed() {
		return true
	}
	l.client.discard(ctx, l)
	return false
}

// untilDue returns the time until the next renewal or the loss, whichever comes first.
func (l *Lock) untilDue() time.Duration {
	if l.isTickRenewing() {
		return time.Duration(l.lostAt() - l.client.now())
	}
	return time.Duration(min(l.renewAt, l.lostAt()) - l.client.now())
}

// setTimer schedules the next tick, unless the lock has ended.
func (l *Lock) setTimer() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setTimerLocked()
}

func (l *Lock) setTimerLocked() {
	switch {
	case l.err != nil:
	case l.timer == nil:
		l.timer = l.client.afterFunc(l.untilDue(), l.tick)
	default:
		l.timer.Reset(l.untilDue())
	}
}

// resetTimers sets the timers again after the clock has jumped ahead of them.
func (l *Lock) resetTimers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setTimerLocked()
	if l.err == nil && l.bounds.endsAt() != noLimit {
		l.bounds.atMost.Reset(time.Duration(l.bounds.endsAt() - l.client.now()))
	}
}

// Key returns the locked key.
func (l *Lock) Key() string { return l.key }

// Token returns the fencing token, which is greater than the token of every earlier grant of any
// key. It is at most 2^63-1. Encode it as a string in JSON, where a number would lose precision.
func (l *Lock) Token() uint64 { return l.token }

// Deadline returns when the lease expires unless it is renewed. It is never later than the
// server's deadline. A suspension of the machine moves it earlier, so do not keep the result.
// With [WithMargin] the lock is lost before its deadline, by which the work must have stopped.
func (l *Lock) Deadline() time.Time {
	l.client.now() // notices a suspension
	return l.client.clock.timeOf(l.currentExpiry().deadline)
}

// LeaseLeft returns the time until [Lock.Deadline], or 0 if the lock has ended.
func (l *Lock) LeaseLeft() time.Duration {
	left, _ := l.look()
	return left
}

// Held reports whether the lock is held, that is, whether [Lock.Err] returns nil.
func (l *Lock) Held() bool { return l.Err() == nil }

// Check is [Lock.Err] under the name that it has in the clients for other languages.
func (l *Lock) Check() error { return l.Err() }

// Err returns nil while the lock is held. After a release or a detach, the error matches
// [ErrReleased], and also [ErrClosed] if [Client.Close] ended the lock. After a loss it is a
// [*LostError], which matches [ErrLost].
func (l *Lock) Err() error {
	_, err := l.look()
	return err
}

// look returns the remaining lease, or why the lock has ended. It ends a lock whose time is over,
// because timers are late after a pause or a suspension.
func (l *Lock) look() (left time.Duration, _ error) {
	l.mu.Lock()
	now, err := l.client.now(), l.err
	lease, endsAt := l.expiry(), l.bounds.endsAt()
	l.mu.Unlock()

	switch {
	case err != nil:
		return 0, err
	case now < min(lease.lostAt, endsAt):
		return time.Duration(lease.deadline - now), nil
	case endsAt <= lease.lostAt:
		return 0, l.endOverdue()
	}
	return 0, l.expire()
}

// Done returns a channel that is closed when the lock ends.
func (l *Lock) Done() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.done == nil {
		l.done = make(chan struct{})
		if l.err != nil {
			close(l.done)
		}
	}
	return l.done
}

// Context returns a context that is cancelled when the lock ends, with [Lock.Err] as its cause. It
// inherits the values of the acquire's context, but not its cancellation or deadline.
func (l *Lock) Context() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx == nil {
		l.ctx, l.cancel = context.WithCancelCause(&heldContext{context.WithoutCancel(l.values), l})
		if l.err != nil {
			l.cancel(l.err)
		}
	}
	return l.ctx
}

// onEnd calls f with the lock's error when the lock ends, or now if it has ended. Unlike
// context.AfterFunc, it calls f in the goroutine that ends the lock.
func (l *Lock) onEnd(f context.CancelCauseFunc) {
	l.Context() // sets l.cancel
	l.mu.Lock()
	cancel, err := l.cancel, l.err
	l.cancel = func(cause error) {
		f(cause)
		cancel(cause)
	}
	l.mu.Unlock()
	if err != nil {
		f(err)
	}
}

// end ends the lock with err and returns nil. If the lock has already ended, it returns the earlier
// reason.
func (l *Lock) end(err error) (earlier error) {
	l.mu.Lock()
	if l.err != nil {
		defer l.mu.Unlock()
		return l.err
	}
	l.err = err
	if l.timer != nil {
		l.timer.Stop()
	}
	l.bounds.stop()
	if l.done != nil {
		close(l.done)
	}
	stopWork, cancel, reported := l.stopWork, l.cancel, l.reported
	l.mu.Unlock()
	if stopWork != nil {
		stopWork(err)
	}
	if cancel != nil {
		cancel(err)
	}
	l.client.locks.remove(l)
	if reported {
		l.emitHold(err)
	}
	return nil
}

// Detach ends the lock in this client without releasing it. The client stops renewing it, and
// [Client.Close] does not release it. The server keeps the lock until its lease expires. Meanwhile
// another process can take it over by passing the token to [Client.Renew] or [Client.Release].
// Detach has no effect on a lock that has ended.
func (l *Lock) Detach() {
	l.mu.Lock()
	l.detached = l.detached || l.err == nil
	l.mu.Unlock()
	_ = l.end(ErrReleased)
}
