package client

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// WithAtLeast keeps the key locked for at least d after the grant, however soon the work ends. With
// [WithoutWait], a job that many machines start at about the same time then runs only once.
//
// Every lease that the client requests covers the rest of d, so the key stays locked even if the
// process crashes. d must therefore be at most the server's max_lease. [Lock.Release] and
// [Client.Close] end the Lock without waiting, and the server frees the key when d has passed. To
// free it sooner, pass the token to [Client.Release].
func WithAtLeast(d time.Duration) LockOption {
	return func(o *lockOptions) (err error) {
		o.atLeast, err = wireDuration("at-least time", d)
		return err
	}
}

// WithAtMost ends the lock d after the grant and releases the key, even if the work hangs. The work
// may then overlap with the next holder, so the lock counts as lost. Its error matches [ErrLost]
// and [ErrHeldTooLong]. If the whole process stops, the key stays locked until the lease expires.
//
// d must not be shorter than the time given to [WithAtLeast].
func WithAtMost(d time.Duration) LockOption {
	return func(o *lockOptions) (err error) {
		o.atMost, err = wireDuration("at-most time", d)
		return err
	}
}

// firstLease returns the lease to request in the acquire.
func (o lockOptions) firstLease() time.Duration {
	if o.provisional {
		return o.lease
	}
	return max(o.lease, o.atLeast)
}

// holdBounds is the state of WithAtLeast and WithAtMost. Its fields are guarded by Lock.mu.
type holdBounds struct {
	// keepUntil is the instant that every lease must reach.
	keepUntil int64
	// enforced reports whether the acquire has succeeded. Until then a release frees the key at
	// once, because no work has run.
	enforced bool
	atMost   lockTimer // nil without WithAtMost
	atMostAt int64     // when atMost is due
}

// boundsFrom returns the bounds of a lock that was granted at the given instant, or nil.
func (o lockOptions) boundsFrom(granted int64) *holdBounds {
	if o.atLeast == 0 && o.atMost == 0 {
		return nil
	}
	if o.provisional || o.atLeast == 0 {
		return &holdBounds{}
	}
	return &holdBounds{keepUntil: granted + int64(o.atLeast)}
}

// enforceBounds puts the bounds into effect.
func (l *Lock) enforceBounds(atMost time.Duration) {
	if l.bounds == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bounds.enforced = true
	if atMost != 0 && l.err == nil {
		// The lock's own timer would not do, because its goroutine blocks during a renewal.
		l.bounds.atMostAt = l.client.now() + int64(atMost)
		l.bounds.atMost = l.client.afterFunc(atMost, func() { _ = l.endOverdue() })
	}
}

// stop stops the timer of WithAtMost. b may be nil.
func (b *holdBounds) stop() {
	if b != nil && b.atMost != nil {
		b.atMost.Stop()
	}
}

// endsAt returns when the time of WithAtMost is over, or noLimit. b may be nil.
func (b *holdBounds) endsAt() int64 {
	if b == nil || b.atMost == nil {
		return noLimit
	}
	return b.atMostAt
}

// endOverdue ends and releases a lock that has reached the time of WithAtMost. It returns the
// lock's error.
func (l *Lock) endOverdue() error {
	c := l.client
	c.inflight.Add(1) // as in Lock.Release
	defer c.endOp()
	lost := &LostError{Key: l.key, Token: l.token, Reason: ErrHeldTooLong}
	err := l.endAsLost(lost)
	if err == error(lost) {
		c.background(func() { l.releaseUnattended(l.left()) })
	}
	return err
}

// coverAtLeast extends a lease that starts now to the end of the time of WithAtLeast.
func (l *Lock) coverAtLeast(lease time.Duration) time.Duration {
	if l.bounds == nil {
		return lease
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(lease, time.Duration(l.bounds.keepUntil-l.client.now()))
}

// keptUntil returns the instant until which the key must outlast the Lock, or 0 if it may be freed
// now.
func (l *Lock) keptUntil() int64 {
	if l.bounds == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.bounds.enforced || l.bounds.keepUntil <= l.client.now() {
		return 0
	}
	return l.bounds.keepUntil
}

// isRun reports whether work has run under a lock with WithAtLeast.
func (l *Lock) isRun() bool {
	if l.bounds == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bounds.enforced && l.bounds.keepUntil != 0
}

// renewInstead turns the release of an ended lock into a final renewal, which makes the lease end
// with the time of WithAtLeast. It does nothing if the key may be freed now.
func (l *Lock) renewInstead(ctx context.Context, release *idempotentCall) {
	until := l.keptUntil()
	if until == 0 {
		return
	}
	release.op, release.keepUntil = wire.OpKeep, until
	ctx, cancel := cleanupContext(ctx)
	defer cancel()
	if l.beginRenewal(ctx) == nil {
		// Earlier renewals may still be in transit, and would extend the lease if they came later.
		l.overtake(release)
		// The last attempt must get its reply while the caller still waits.
		release.giveUpAt = min(release.giveUpAt, l.client.now()+int64(releaseTimeout-firstAttemptTimeout))
		<-l.renewing
	}
}
