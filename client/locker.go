package client

import "context"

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
