package client

import "context"

// Locker runs a function under a lock. [*Client] implements it. Code that accepts a Locker can be
// tested with a fake, which supplies the token with [ContextWithToken]. For tests with real locks,
// see package [github.com/caddylock/caddylock/client/locktest].
type Locker interface {
	// Do acquires key, calls fn and releases the lock. See [Client.Do].
	Do(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...LockOption) error
}

// ContextWithToken returns a copy of ctx for which [TokenFrom] returns token.
func ContextWithToken(ctx context.Context, token uint64) context.Context {
	return context.WithValue(ctx, tokenKey{}, token)
}

var _ Locker = (*Client)(nil)
