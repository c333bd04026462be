package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// MultiLock holds the locks of one [Client.AcquireAll], and ends as soon as one of them ends. It is
// safe for concurrent use.
//
// Call [MultiLock.Release] even after a loss. Until then the client renews the remaining locks, so
// that they protect the work while it stops.
type MultiLock struct {
	locks  []*Lock
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func newMultiLock(values context.Context, locks []*Lock) *MultiLock {
	m := &MultiLock{locks: locks}
	m.ctx, m.cancel = context.WithCancelCause(context.WithoutCancel(values))
	for _, l := range locks {
		l.onEnd(m.cancel)
	}
	return m
}

// Locks returns the locks, sorted by key. Each has its own fencing token.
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
