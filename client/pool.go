package client

import (
	"context"
	"errors"
	"slices"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// MaxMembers is the most keys that a pool can have.
	MaxMembers = wire.MaxMembers
	// MaxTake is the most keys that one [Client.AcquireSome] can take.
	MaxTake = wire.MaxTake
)

// ErrTooFewMembers means that [WithMemberLimits] has excluded so many keys that the acquire cannot be granted.
var ErrTooFewMembers = errors.New("too few members of the pool are usable")

// AcquireAny waits for any one of keys, and returns its lock. [Lock.Key] says which it is. See
// [Client.AcquireSome].
func (c *Client) AcquireAny(ctx context.Context, keys []string, opts ...LockOption) (*Lock, error) {
	locks, err := c.acquireMembers(ctx, keys, 1, opts)
	if err != nil {
		return nil, err
	}
	return locks[0], nil
}

// AcquireSome waits until take of keys are free, and acquires them together. The keys form a pool, such as
// the GPUs of a machine. Its callers are served in order of arrival, and hold nothing while they wait.
//
// The options apply to every key, so with [Limit] each takes that many holders. The server prefers the
// keys with the fewest holders, and equal ones take turns.
//
// AcquireSome fails like [Client.Acquire]. The Key of a [HeldError] is the name of the pool, such as
// "gpu/{0..3}". It also fails if keys is empty, has a duplicate or more than [MaxMembers], or if take is below
// 1 or above their number or [MaxTake].
func (c *Client) AcquireSome(ctx context.Context, keys []string, take int, opts ...LockOption) (*MultiLock, error) {
	locks, err := c.acquireMembers(ctx, keys, take, opts)
	if err != nil {
		return nil, err
	}
	return newMultiLock(ctx, locks), nil
}

// DoAny is like [Client.Do] for any one of keys. [KeyFrom] tells fn which it has. See [Client.AcquireSome].
func (c *Client) DoAny(ctx context.Context, keys []string, fn func(ctx context.Context) error, opts ...LockOption) error {
	l, err := c.AcquireAny(ctx, keys, opts...)
	if err != nil {
		return err
	}
	return l.do(withMembers(ctx, l), fn)
}

// DoSome is like [Client.DoAll] for any take of keys. [KeysFrom] tells fn which it has. See [Client.AcquireSome].
func (c *Client) DoSome(ctx context.Context, keys []string, take int, fn func(ctx context.Context) error, opts ...LockOption) error {
	m, err := c.AcquireSome(ctx, keys, take, opts...)
	if err != nil {
		return err
	}
	return c.doUnder(withMembers(ctx, m.locks...), m, fn)
}

// membersKey is the context key of KeysFrom.
type membersKey struct{}

func withMembers(ctx context.Context, locks ...*Lock) context.Context {
	return context.WithValue(ctx, membersKey{}, locks)
}

// KeysFrom returns the keys that the innermost [Client.DoSome] or [Client.DoAny] of ctx holds, in the order
// of its list. It returns nil if there is none.
func KeysFrom(ctx context.Context) (keys []string) {
	locks, _ := ctx.Value(membersKey{}).([]*Lock)
	for _, l := range locks {
		keys = append(keys, l.key)
	}
	return keys
}

// KeyFrom returns the first of [KeysFrom], or "" if there is none.
func KeyFrom(ctx context.Context) string {
	if keys := KeysFrom(ctx); keys != nil {
		return keys[0]
	}
	return ""
}

// WithMemberLimits gives each key of a pool its own [Limit], which may change during the wait. A limit of 0
// excludes the key, for example because its back end is down. If too few keys remain, the acquire leaves
// the queue with [ErrTooFewMembers]. The option has no effect outside pools.
//
// limitOf runs in the caller's goroutine and must return quickly. The client calls it just before a grant,
// and about once a second while the acquire is first in line.
func WithMemberLimits(limitOf func(key string) int) LockOption {
	return func(o *lockOptions) error {
		if limitOf == nil {
			return errors.New("WithMemberLimits needs a function")
		}
		o.limitOf = &limitOf
		return nil
	}
}

func (c *Client) acquireMembers(ctx context.Context, keys []string, take int, opts []LockOption) ([]*Lock, error) {
	if c.harnessed() {
		c.holdClock()
		defer c.endOp()
	}

	list, err := c.checkPool(keys, take)
	if err != nil {
		return nil, err
	}

	name := list.name
	o, err := makeLockOptions(wire.Forever, opts)
	if err != nil {
		return nil, acquireError(name, err)
	}
	// The command takes a pool of one key in order to wait for a job's workers. A program has no such need.
	mayMonitor := len(keys) == 1 && c.opts.command != nil
	if o.monitor != 0 && !mayMonitor {
		return nil, acquireError(name, errors.New("a pool cannot be monitored, because a job needs the same key in every run"))
	}
	o.pool = &poolAcquisition{keys: list.keys, take: take, members: slices.Clone(list.members)}
	o.skipLookup = true // No single holder is in the way.

	began := c.startEvent()
	if _, err := c.acquireConfirmed(ctx, name, o); err != nil {
		err = acquireError(name, err)
		c.emitAcquire(ctx, name, began, nil, err)
		return nil, err
	}

	for _, l := range o.pool.locks {
		c.emitAcquire(ctx, l.key, began, l, nil)
	}
	if err := c.declareJob(ctx, keys[0], &o, o.pool.locks...); err != nil {
		c.discardUnstarted(ctx, o.pool.locks)
		return nil, err
	}
	for _, l := range o.pool.locks {
		l.enforceBounds(o.atMost)
	}
	return o.pool.locks, nil
}
