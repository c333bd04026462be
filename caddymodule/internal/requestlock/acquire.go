package requestlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/client"
)

// acquire gets a slot within wait: from a server, or with [Settings.Pass] from this process alone.
func (h *hold) acquire(ctx context.Context, wait time.Duration) error {
	if h.limiter.isExiting() {
		return errExiting
	}
	ctx, stop := h.limiter.untilExit(context.WithValue(ctx, holdKey{}, func() *hold { return h }))
	defer stop()

	began := time.Now()
	err := errOutageOver
	for errors.Is(err, errOutageOver) {
		err = h.acquireOnce(ctx, began.Add(wait))
	}
	h.waited += time.Since(began)

	if err != nil && h.limiter.isExiting() {
		return errExiting
	}
	if node := h.limiter.Node; node != nil && isOutage(err) {
		if cause := node.DataError(); cause != nil {
			return fmt.Errorf("%w: %w", cause, err)
		}
	}
	return err
}

func (h *hold) acquireOnce(ctx context.Context, deadline time.Time) error {
	lock, err := h.askServer(ctx, deadline)
	if h.limiter.Pass && isOutage(err) && ctx.Err() == nil {
		h.leaveQueue()
		outage := h.client.outage.Load()
		if outage == nil {
			return errOutageOver
		}
		return h.run(ctx, deadline, outage.over)
	}
	if err != nil {
		return err
	}

	h.change(func() { h.lock = lock })
	err = h.run(ctx, deadline, nil)
	if err != nil {
		h.release()
	}
	return err
}

// askServer acquires the lock. It only tries if the deadline has passed.
func (h *hold) askServer(ctx context.Context, deadline time.Time) (lock *client.Lock, err error) {
	waits := time.Until(deadline) > 0
	patience := outagePatience
	if waits && h.limiter.Pass {
		patience = 0 // Its try has been patient already.
	}
	if err := h.client.awaitServer(ctx, patience); err != nil {
		return nil, err
	}

	switch {
	case !waits:
		lock, err = h.try(ctx)
	case h.upstreams != nil:
		lock, err = h.queueForUpstream(ctx, deadline)
	default:
		lock, err = h.queue(ctx, deadline)
	}

	if isOutage(err) && ctx.Err() == nil {
		h.client.beginOutage(err)
	}
	if unavailable, ok := errors.AsType[*client.UnavailableError](err); ok {
		err = fmt.Errorf("acquire %q: %w", h.key, unavailable) // The client's advice names an option of Go programs.
	}
	return lock, err
}

// try acquires the lock if it is free. If the request can still wait, a failure leaves no trace in the
// server's counts and history.
func (h *hold) try(ctx context.Context) (*client.Lock, error) {
	if !h.mayWait() {
		return h.send(ctx, client.WithoutWait())
	}

	lock, err := h.send(ctx, client.WithWait(time.Millisecond), client.WithMaxQueue(0))
	if errors.Is(err, client.CodeQueueFull) {
		return nil, h.heldError()
	}
	return lock, err
}

func (h *hold) heldError() error { return fmt.Errorf("acquire %q: %w", h.key, client.ErrHeld) }

// queue waits at the server, unless max_queue requests do so already. It asks for an offer instead of a
// grant, so that no slot goes to this process if it freezes in the queue. It then delays the others by up to
// 3 seconds, or 6 with a single address, to which the client has two connections.
func (h *hold) queue(ctx context.Context, deadline time.Time) (*client.Lock, error) {
	wait := client.WithWait(max(time.Millisecond, time.Until(deadline)))
	if h.limiter.MaxQueue == 0 || h.hadPlace {
		return h.send(ctx, wait, client.WithOffer())
	}
	return h.send(ctx, wait, client.WithOffer(), client.WithMaxQueue(h.limiter.MaxQueue))
}

// send sends one acquire, for the key or for any upstream.
func (h *hold) send(ctx context.Context, options ...client.LockOption) (*client.Lock, error) {
	options = h.lockOptions(options...)
	if h.upstreams != nil {
		c := h.upstreams.choice
		return h.client.acquireUpstream(ctx, c.keysOf(c.addrs), c.limits, options)
	}
	return h.client.client.Acquire(ctx, h.key, options...)
}

// lockOptions adds the options that every acquire of the hold has.
func (h *hold) lockOptions(options ...client.LockOption) []client.LockOption {
	limit, lease := client.Limit(h.limiter.Limit), client.WithLease(h.limiter.Lease)
	if h.note == "" {
		return append(options, limit, lease, client.WithoutHolderLookup())
	}
	return append(options, limit, lease, client.WithoutHolderLookup(), client.WithNote(h.note))
}
