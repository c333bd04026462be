package requestlock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/caddymodule/internal/routing"
	"github.com/caddylock/caddylock/client"
)

// ownStreamPatience is how long even a try waits for a stream to its own caller. A caller knows from the
// content when a stream is over, and may send its next request before the proxy has seen the end.
const ownStreamPatience = 100 * time.Millisecond

// take acquires h, and waits if it may. It tries first, because waiting has costs and limits.
func (v *visit) take(h *hold, r *http.Request) error {
	err := v.try(h, r)
	if h.mayWait() && (errors.Is(err, client.ErrHeld) || errors.Is(err, errNoUpstream)) {
		return v.wait(h, r)
	}
	return err
}

// try acquires h if it is free. The request counts in the memory budget meanwhile, because tries pile
// up in a burst, and while no server answers.
func (v *visit) try(h *hold, r *http.Request) error {
	size := requestmemory.Of(r)
	if err := requestmemory.TakeBriefly(size); err != nil {
		return err
	}
	defer requestmemory.Return(size)

	if h.limiter.Wait == 0 && h.followsOwnStream() {
		return h.acquire(v.ctx, ownStreamPatience)
	}
	return h.acquire(v.ctx, 0)
}

// followsOwnStream reports whether another request for the key is streaming to the same address.
func (h *hold) followsOwnStream() bool {
	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	for other := range h.line.holds {
		if other.request.ClientIP == h.request.ClientIP && other.visit.response.hasStream() {
			return true
		}
	}
	return false
}

// wait queues for the key of h, until the rest of its wait is over.
func (v *visit) wait(h *hold, r *http.Request) error {
	if h.upstreams == nil {
		v.upstreamHold().leaveQueue() // A place from before a reload could win a slot, which comes last in the order.
	}

	size, err := h.takeMemory(r)
	if err != nil {
		return err
	}
	defer requestmemory.Return(size)

	ctx := v.ctx
	if body := v.body(); body != nil {
		body.start(r)
		ctx = body.ctx
	}
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	if err := h.beginWait(interrupt); err != nil {
		return err
	}
	defer h.change(func() { h.interrupt = nil })
	if h.limiter.isOutdated() { // From here on, a reload finds the request.
		return errReloaded
	}

	resume := routing.PauseWriteTimeouts(v.response.ResponseWriter, r)
	defer resume()
	v.queued = true
	err = h.acquire(ctx, h.mayWaitFor-h.waited)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// beginWait marks the request as waiting. It enforces max_queue in this process if the request cannot
// queue at a server, because none answers or all upstreams are down.
func (h *hold) beginWait(interrupt context.CancelCauseFunc) error {
	waitsHere := h.client.outage.Load() != nil || (h.upstreams != nil && len(h.upstreams.choice.usable()) == 0)

	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	if waitsHere && h.limiter.MaxQueue > 0 && !h.hadPlace && h.line.queued() >= h.limiter.MaxQueue {
		return fmt.Errorf("acquire %q: %w", h.key, client.CodeQueueFull)
	}
	h.interrupt = interrupt
	return nil
}

// takeMemory charges a waiting request to the memory of the process, and returns what to give back.
// The waiters for one key from requests get at most half of that memory.
func (h *hold) takeMemory(r *http.Request) (size int64, err error) {
	size = requestmemory.Of(r)
	if h.limiter.Key.Varies() {
		var others int64
		h.change(func() { others = h.line.waiting() - 1 })
		if others*size > requestmemory.Room()/2 {
			return 0, requestmemory.ErrFull
		}
	}
	return size, requestmemory.Take(size)
}
