package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// AcquireAll acquires all of keys or none. It takes them one by one in sorted order, so two calls
// cannot deadlock, whatever the order of their lists. While it waits for a key, it holds and renews
// the earlier ones.
//
// The options apply to every key. The wait covers all keys together, and the times of [WithAtLeast]
// and [WithAtMost] count from the last grant.
//
// AcquireAll fails like [Client.Acquire], and also if keys is empty or has a duplicate. If an
// earlier key is lost during the wait, the error matches [ErrLost]. A failed call releases the keys
// that it was granted, even with WithAtLeast.
func (c *Client) AcquireAll(ctx context.Context, keys []string, opts ...LockOption) (*MultiLock, error) {
	if c.harnessed() {
		c.holdClock()
		defer c.endOp()
	}
	sorted := slices.Sorted(slices.Values(keys))
	if err := checkSortedKeys(sorted); err != nil {
		return nil, err
	}
	o, err := makeLockOptions(wire.Forever, opts)
	if err != nil {
		return nil, acquireError(sorted[0], err)
	}
	locks, err := c.acquireInOrder(ctx, sorted, o)
	if err == nil {
		err = alignWithLast(ctx, locks, o)
	}
	if last := len(locks) - 1; err == nil && last > 0 { // a single key behaves as in Acquire
		err = acquireError(sorted[last], firstErr(locks))
	}
	if err != nil {
		c.discard(ctx, locks...)
		return nil, err
	}
	for _, l := range locks {
		l.enforceBounds(o.atMost)
	}
	return newMultiLock(ctx, locks), nil
}

func checkSortedKeys(keys []string) error {
	if len(keys) == 0 {
		return errors.New("acquire: the list of keys is empty")
	}
	for i, key := range keys {
		if err := checkKey(wire.OpAcquire, key); err != nil {
			return acquireError(key, err)
		}
		if i > 0 && key == keys[i-1] {
			return acquireError(key, errors.New("the key is listed twice"))
		}
	}
	return nil
}

// acquireInOrder acquires the keys within one wait. It returns the granted locks even on failure.
func (c *Client) acquireInOrder(ctx context.Context, keys []string, o lockOptions) (locks []*Lock, _ error) {
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	began := c.now()
	for i, key := range keys {
		step := o
		step.wait = o.waitAfter(time.Duration(c.now() - began))
		step.provisional = i < len(keys)-1
		l, err := c.acquireKey(ctx, key, step)
		if err != nil {
			if c.closing.Load() {
				err = acquireError(key, ErrClosed)
			} else if lost := firstErr(locks); lost != nil {
				err = acquireError(key, lost)
			}
			return locks, err
		}
		locks = append(locks, l)
		l.onEnd(interrupt)
	}
	return locks, nil
}

// alignWithLast applies WithAtLeast and WithoutRenewal to the provisional locks, as if they had
// been granted together with the last one.
func alignWithLast(ctx context.Context, locks []*Lock, o lockOptions) error {
	if o.renew && o.atLeast == 0 {
		return nil
	}
	last := len(locks) - 1
	for _, l := range locks[:last] {
		l.mu.Lock()
		l.autoRenew = o.renew
		if l.bounds != nil {
			l.bounds.keepUntil = locks[last].bounds.keepUntil
		}
		l.mu.Unlock()
		if err := l.renewForCaller(ctx, o.lease); err != nil {
			return acquireError(l.key, err)
		}
	}
	return nil
}
