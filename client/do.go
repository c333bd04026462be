package client

import (
	"context"
	"errors"
)

// Do acquires key, calls fn, and releases the lock when fn returns or panics. The lock is renewed
// meanwhile. See [Client.Acquire] for the options.
//
// The context passed to fn ends with ctx. It also ends when the lock is lost, with the [*LostError]
// as its cause, and fn should then return. The writes of fn should carry the fencing token from
// [TokenFrom].
//
// If the acquire fails, Do returns its error without calling fn. Otherwise it returns the error of
// fn. That error is joined with [ErrLost] if the lock was lost before fn returned, so that another
// holder may have overlapped with fn, or with [ErrClosed] if the client was closed. An unanswered
// release is not an error. It continues in the background, and at worst the lease expires.
//
// A loop around Do must pause after an error, because [ErrRefused] and [ErrClosed] are returned
// immediately.
func (c *Client) Do(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...LockOption) (err error) {
	l, err := c.Acquire(ctx, key, opts...)
	if err != nil {
		return err
	}
	fnCtx, cancel := context.WithCancelCause(&tokenContext{ctx, l})
	l.onEnd(cancel)
	defer func() {
		cancel(nil)
		err = l.joinRelease(err, l.Release(ctx))
	}()
	return fn(fnCtx)
}

// DoAll is like [Client.Do] for several keys, which it acquires with [Client.AcquireAll]. The
// context of fn ends when any of the locks is lost. [TokenFor] returns the token of each key.
func (c *Client) DoAll(ctx context.Context, keys []string, fn func(ctx context.Context) error, opts ...LockOption) (err error) {
	m, err := c.AcquireAll(ctx, keys, opts...)
	if err != nil {
		return err
	}
	fnCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, l := range m.locks {
		fnCtx = context.WithValue(fnCtx, tokenOf(l.key), l.token)
		l.onEnd(cancel)
	}
	defer func() {
		for i, releaseErr := range releaseEach(ctx, m.locks) {
			err = m.locks[i].joinRelease(err, releaseErr)
		}
	}()
	return fn(fnCtx)
}

// joinRelease adds the error of the release to the error of the work if the lock ended too early.
func (l *Lock) joinRelease(workErr, releaseErr error) error {
	switch {
	case !errors.Is(releaseErr, ErrLost) && !errors.Is(releaseErr, ErrClosed):
		l.logIfUnreleased(releaseErr)
		return workErr
	case errors.Is(workErr, errors.Unwrap(releaseErr)):
		return workErr // the work returned the cause of its context
	}
	return errors.Join(workErr, releaseErr)
}

// The context keys of TokenFrom and TokenFor.
type (
	tokenKey struct{}
	tokenOf  string
)

// tokenContext carries the token of a lock under both context keys, in one allocation.
type tokenContext struct {
	context.Context
	lock *Lock
}

func (c *tokenContext) Value(key any) any {
	if key == (tokenKey{}) || key == tokenOf(c.lock.key) {
		return c.lock.token
	}
	return c.Context.Value(key)
}

// TokenFrom returns the fencing token of the innermost [Client.Do] that ctx derives from, or 0 if
// there is none. Under [Client.DoAll], use [TokenFor].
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
