package client

import (
	"context"
	"errors"
	"fmt"
)

// Do acquires key, calls fn, and releases the lock when fn returns or panics. The lock is renewed
// meanwhile. See [Client.Acquire] for the options.
//
// The context passed to fn ends with ctx. It also ends when the lock is lost, with the [*LostError]
// as its cause, and when the client is closed. fn should then return. [Client.Close] does not
// release the lock before it has. A long fn should call [Check] between its steps, and its writes
// should carry the fencing token from [TokenFrom].
//
// If the acquire fails, Do returns its error without calling fn. Otherwise it returns the error of
// fn. That error is joined with [ErrLost] if the lock was lost before fn returned, so that another
// holder may have overlapped with fn, or with [ErrClosed] if the client was closed. An unanswered
// release is not an error. It continues in the background, and at worst the lease expires.
//
// If ctx derives from the context of another lock, and that lock is lost by the time of the grant, Do
// releases key and returns that loss without calling fn. This ends with the other lock's release.
//
// With [WithAtLeast] or [WithMonitor], the server learns whether fn succeeded. See [Lock.SetOutcome].
//
// A loop around Do must pause after an error, because [ErrRefused] and [ErrClosed] are returned
// immediately.
func (c *Client) Do(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...LockOption) (err error) {
	l, err := c.Acquire(ctx, key, opts...)
	if err != nil {
		return err
	}
	return l.do(ctx, fn)
}

// do calls fn under the lock, and releases it.
func (l *Lock) do(ctx context.Context, fn func(ctx context.Context) error) (err error) {
	fnCtx, stop := context.WithCancelCause(&lockContext{heldContext{ctx, l}, true})
	defer func() {
		stop(nil)
		closed := l.client.closing.Load()
		err = l.joinRelease(err, l.Release(ctx), closed)
	}()
	if err := l.beginWork(stop); err != nil {
		return acquireError(l.key, err)
	}
	if err := checkEnclosing(ctx); err != nil {
		return acquireError(l.key, err)
	}

	err = fn(fnCtx)
	endRun(err, l)
	return err
}

// DoAll is like [Client.Do] for several keys, which it acquires with [Client.AcquireAll]. The
// context of fn ends when any of the locks is lost. [TokenFor] returns the token of each key.
func (c *Client) DoAll(ctx context.Context, keys []string, fn func(ctx context.Context) error, opts ...LockOption) (err error) {
	m, err := c.AcquireAll(ctx, keys, opts...)
	if err != nil {
		return err
	}
	return c.doUnder(ctx, m, fn)
}

// doUnder calls fn under the locks, and releases them.
func (c *Client) doUnder(ctx context.Context, m *MultiLock, fn func(ctx context.Context) error) (err error) {
	fnCtx, stop := context.WithCancelCause(ctx)
	defer func() {
		stop(nil)
		closed := c.closing.Load()
		for i, releaseErr := range releaseEach(ctx, m.locks) {
			err = m.locks[i].joinRelease(err, releaseErr, closed)
		}
	}()
	for _, l := range m.locks {
		fnCtx = &lockContext{heldContext{fnCtx, l}, false}
		if err := l.beginWork(stop); err != nil {
			return acquireError(l.key, err)
		}
	}
	if err := checkEnclosing(ctx); err != nil {
		return acquireError(m.locks[0].key, err)
	}

	err = fn(fnCtx)
	endRun(err, m.locks...)
	return err
}

// beginWork records that a function is about to run under the lock, and that stop cancels its
// context. After an error the function must not run. Close sets closing before it calls work, so
// either Close sees the function or the function does not start.
func (l *Lock) beginWork(stop context.CancelCauseFunc) error {
	l.beginRun()

	l.mu.Lock()
	l.stopWork = stop
	l.mu.Unlock()
	if err := l.Err(); err != nil || !l.client.closing.Load() {
		return err
	}
	return errEndedByClose
}

// work returns the argument of beginWork, or nil.
func (l *Lock) work() context.CancelCauseFunc {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stopWork
}

// joinRelease adds the error of the release to the error of the work if the lock ended too early,
// or if Close had begun by the end of the work.
func (l *Lock) joinRelease(workErr, releaseErr error, closed bool) error {
	if !errors.Is(releaseErr, ErrLost) && !errors.Is(releaseErr, errEndedByClose) {
		l.logIfUnreleased(releaseErr)
		if !closed {
			return workErr
		}
		releaseErr = fmt.Errorf("work under %q: %w", l.key, errEndedByClose)
	}
	if errors.Is(workErr, errors.Unwrap(releaseErr)) {
		return workErr // the work returned the cause of its context
	}
	return errors.Join(workErr, releaseErr)
}

// The context keys of TokenFrom and TokenFor.
type (
	tokenKey struct{}
	tokenOf  string
)

// lockContext carries a lock under all its context keys, in one allocation.
type lockContext struct {
	heldContext
	only bool // TokenFrom applies, because the function has no other lock
}

func (c *lockContext) Value(key any) any {
	if c.only && key == (tokenKey{}) || key == tokenOf(c.lock.key) || key == c.lock {
		return c.lock.token
	}
	return c.heldContext.Value(key)
}

// encloses reports whether ctx derives from the context of the function that runs under the lock.
func (l *Lock) encloses(ctx context.Context) bool { return ctx.Value(l) != nil }

// TokenFrom returns the fencing token of the innermost [Client.Do] that ctx derives from, or 0 if
// there is none. Under [Client.DoAll] or nested locks, use [TokenFor] with the resource's own key.
func TokenFrom(ctx context.Context) uint64 {
	token, _ := ctx.Value(tokenKey{}).(uint64)
	return token
}

// TokenFor returns the fencing token of key in the innermost [Client.Do] or [Client.DoAll] of that
// key that ctx derives from, or 0 if there is none.
func TokenFor(ctx context.Context, key string) uint64 {
	token, _ := ctx.Value(tokenOf(key)).(uint64)
	return token
}

// Locker runs a function under a lock. [*Client] implements it. Code that accepts a Locker can be
// tested with a fake, which supplies the token with [ContextWithToken]. For tests with real locks,
// see package [github.com/caddylock/caddylock/client/locktest].
type Locker interface {
	// Do acquires key, calls fn and releases the lock. See [Client.Do].
	Do(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...LockOption) error
}

// ContextWithToken returns a context like the one that [Client.Do] passes to its function.
// [TokenFrom] and [TokenFor] with key return token.
func ContextWithToken(ctx context.Context, key string, token uint64) context.Context {
	return context.WithValue(context.WithValue(ctx, tokenKey{}, token), tokenOf(key), token)
}

var _ Locker = (*Client)(nil)
