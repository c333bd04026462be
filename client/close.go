package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// errEndedByClose is what Close tells the holders. It matches ErrReleased and ErrClosed.
var errEndedByClose error = endedByClose{}

type endedByClose struct{}

func (endedByClose) Error() string        { return ErrClosed.Error() }
func (endedByClose) Is(target error) bool { return target == ErrReleased || target == ErrClosed }

// Close shuts the client down. Waiting acquires and all later operations return [ErrClosed].
//
// Close first ends the context of every holder, and then releases the locks from [Client.Acquire].
// A lock under a running function of [Client.Do] or [Client.DoAll] is renewed until the function
// returns, and is only then released. Keys stay locked for the rest of the time of [WithAtLeast].
//
// Close waits for those functions and for the servers' replies until ctx ends, but for at most 5
// seconds. If ctx has already ended, as it has after a signal, Close still waits for up to a
// second. It does not wait for a function from whose context ctx derives. An error means that some
// locks are left to expire with their leases, and names the keys that were still in use.
//
// No goroutine of the client is left when Close returns. A second Close waits for the first.
func (c *Client) Close(ctx context.Context) error {
	if !c.closing.CompareAndSwap(false, true) {
		return c.awaitClosed(ctx)
	}
	defer close(c.closed)
	locks := c.locks.close()
	ctx, cancel := closeContext(ctx, locks)
	defer cancel()
	close(c.stopping)
	for _, cn := range c.router.openConns() { // a later connection starts with noAcquires set
		cn.stopAcquires()
	}
	inUse := c.endHolds(locks)
	err := errors.Join(awaitWork(ctx, inUse), c.drain(ctx))
	c.router.close()
	c.goroutines.Wait()
	_ = c.drain(context.Background()) // brief, because every request fails by now
	return err
}

// closeContext returns the context that limits Close. Close is about to cancel the context of a
// caller that works under one of the locks, so only the deadline of such a context applies.
func closeContext(ctx context.Context, locks []*Lock) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		return context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	}
	if slices.ContainsFunc(locks, func(l *Lock) bool { return l.encloses(ctx) }) {
		return withoutCancelWithin(ctx, releaseTimeout)
	}
	return context.WithTimeout(ctx, releaseTimeout)
}

// withoutCancelWithin ignores the cancellation of ctx. It ends after limit, or at the deadline of
// ctx.
func withoutCancelWithin(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline))
	}
	return context.WithTimeout(context.WithoutCancel(ctx), limit)
}

func (c *Client) awaitClosed(ctx context.Context) error {
	select {
	case <-c.closed:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("closing the lock client: %w", ctx.Err())
	}
}

// endHolds tells every holder that the client closes, and then releases the locks under which no
// function runs. It returns the others.
func (c *Client) endHolds(locks []*Lock) (inUse []*Lock) {
	var ended []*Lock
	for _, l := range locks {
		if stop := l.work(); stop != nil {
			stop(errEndedByClose)
			inUse = append(inUse, l)
		} else if l.end(errEndedByClose) == nil {
			ended = append(ended, l)
		}
	}
	for _, l := range ended {
		c.background(func() { l.releaseUnattended(0) })
	}
	return inUse
}

// awaitWork waits until the functions under the locks have returned, or ctx ends. It then ends the
// remaining locks without releasing them, and names their keys in the error.
func awaitWork(ctx context.Context, locks []*Lock) error {
	for _, l := range locks {
		if !l.encloses(ctx) {
			select {
			case <-l.Done():
			case <-ctx.Done():
			}
		}
	}
	var keys []string
	for _, l := range locks {
		if l.end(errEndedByClose) == nil {
			keys = append(keys, l.key)
		}
	}
	if keys == nil {
		return nil
	}
	slices.Sort(keys)
	return fmt.Errorf("closing the lock client: work still runs under the keys %q, which stay locked until their leases expire", keys)
}

// drain waits until no operation is in flight.
func (c *Client) drain(ctx context.Context) error {
	for {
		left := c.inflight.Load()
		if left == 0 {
			return nil
		}
		select {
		case <-c.idle:
		case <-ctx.Done():
			return fmt.Errorf("closing the lock client: %d calls or releases got no reply: %w; %w",
				left, ctx.Err(), c.router.unavailable())
		}
	}
}
