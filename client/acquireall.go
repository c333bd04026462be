package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// AcquireAll acquires all of keys or none. It takes them one by one in sorted order, so two calls
// cannot deadlock, whatever the order of their lists. While it waits for a key, it holds and renews
// the earlier ones.
//
// The options apply to every key, except for [WithMonitor]. The wait covers all keys together, and the
// times of [WithAtLeast] and [WithAtMost] count from the last grant.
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
	locks, err := c.acquireInOrder(ctx, sorted, keys[0], o)
	if err == nil {
		err = alignWithLast(ctx, locks, o)
	}
	if err == nil {
		err = c.declareJob(ctx, keys[0], &o, locks...)
	}
	if last := len(locks) - 1; err == nil && last > 0 { // a single key behaves as in Acquire
		err = acquireError(sorted[last], firstErr(locks))
	}
	if err != nil {
		c.discardUnstarted(ctx, locks)
		return nil, err
	}
	for _, l := range locks {
		l.enforceBounds(o.atMost)
	}
	return newMultiLock(ctx, locks), nil
}

func newMultiLock(ctx context.Context, locks []*Lock) *MultiLock {
	m := &MultiLock{locks: locks}
	ctx = context.WithoutCancel(ctx)
	for _, l := range locks {
		ctx = &heldContext{ctx, l}
	}
	m.ctx, m.cancel = context.WithCancelCause(ctx)
	for _, l := range locks {
		l.onEnd(m.cancel)
	}
	return m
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
func (c *Client) acquireInOrder(ctx context.Context, keys []string, jobKey string, o lockOptions) (locks []*Lock, _ error) {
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
		if key == jobKey && step.provisional {
			c.declareUnstarted(ctx, key, &o)
		}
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
		if err := l.renewForCaller(ctx, renewal{lease: o.lease}); err != nil {
			return acquireError(l.key, err)
		}
	}
	return nil
}

// MultiLock holds the locks of one [Client.AcquireAll] or [Client.AcquireSome], and ends as soon as one of
// them ends. It is safe for concurrent use.
//
// Call [MultiLock.Release] even after a loss. Until then the client renews the remaining locks, so
// that they protect the work while it stops.
type MultiLock struct {
	locks  []*Lock
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// Locks returns the locks, sorted by key, or in the order of a pool's list. Each has its own fencing token.
func (m *MultiLock) Locks() []*Lock { return slices.Clone(m.locks) }

// Done returns a channel that is closed when any of the locks ends.
func (m *MultiLock) Done() <-chan struct{} { return m.ctx.Done() }

// Context is like [Lock.Context], with [MultiLock.Err] as its cause.
func (m *MultiLock) Context() context.Context { return m.ctx }

// Err returns nil while all locks are held, and then the [Lock.Err] of the one that ended first.
func (m *MultiLock) Err() error {
	if err := firstErr(m.locks); err != nil {
		m.cancel(err) // the goroutine that ended the lock may not have got this far
	}
	return context.Cause(m.ctx)
}

// Held reports whether all locks are held.
func (m *MultiLock) Held() bool { return m.Err() == nil }

// Check is [MultiLock.Err] under the name that it has in the clients for other languages.
func (m *MultiLock) Check() error { return m.Err() }

// LeaseLeft returns the shortest [Lock.LeaseLeft] of the locks.
func (m *MultiLock) LeaseLeft() time.Duration {
	left := time.Duration(noLimit)
	for _, l := range m.locks {
		left = min(left, l.LeaseLeft())
	}
	return left
}

// Renew renews the locks one after the other and joins the errors. See [Lock.Renew].
func (m *MultiLock) Renew(ctx context.Context, lease time.Duration) (err error) {
	for _, l := range m.locks {
		err = errors.Join(err, l.Renew(ctx, lease))
	}
	return err
}

// Release releases all locks concurrently and joins the errors. See [Lock.Release].
func (m *MultiLock) Release(ctx context.Context) error {
	return errors.Join(releaseEach(ctx, m.locks)...)
}

// Detach detaches all locks. See [Lock.Detach].
func (m *MultiLock) Detach() {
	for _, l := range m.locks {
		l.Detach()
	}
}

// firstErr returns the error of the first lock in the list that has ended, or nil.
func firstErr(locks []*Lock) error {
	for _, l := range locks {
		if err := l.Err(); err != nil {
			return err
		}
	}
	return nil
}

// releaseEach releases the locks concurrently and returns the result for each.
func releaseEach(ctx context.Context, locks []*Lock) []error {
	errs := make([]error, len(locks))
	var releases sync.WaitGroup
	for i, l := range locks {
		releases.Go(func() { errs[i] = l.Release(ctx) })
	}
	releases.Wait()
	return errs
}
