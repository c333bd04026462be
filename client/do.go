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
	fnCtx, cancel := context.WithCancelCause(context.WithValue(ctx, tokenKey{}, l.Token()))
	defer cancel(nil)
	stop := context.AfterFunc(l.Context(), func() { cancel(l.Err()) })
	defer func() {
		stop()
		switch releaseErr := l.Release(ctx); {
		case errors.Is(releaseErr, ErrLost), errors.Is(releaseErr, ErrClosed):
			err = errors.Join(err, releaseErr)
		case releaseErr != nil && !errors.Is(releaseErr, ErrReleased):
			c.logFailedRelease(key, l.Token(), releaseErr)
		}
	}()
	return fn(fnCtx)
}

type tokenKey struct{}

// TokenFrom returns the fencing token of the innermost [Client.Do] that ctx derives from, or 0 if
// there is none.
func TokenFrom(ctx context.Context) uint64 {
	token, _ := ctx.Value(tokenKey{}).(uint64)
	return token
}
