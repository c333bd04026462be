package requestlock

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
)

// documentTypes are the types of bodies that a caller sends whole, even if it announces no length.
var documentTypes = []string{"application/json", "application/x-www-form-urlencoded", "multipart/form-data"}

// body returns the buffer that the handlers read from, or nil.
func (v *visit) body() *bodyBuffer {
	if len(v.bodies) == 0 {
		return nil
	}
	return v.bodies[len(v.bodies)-1]
}

// watchBody puts a buffer in the place of the request's body. It returns nil if there is no body.
func (v *visit) watchBody(h *hold, r *http.Request) *bodyBuffer {
	if r.ContentLength == 0 || r.Body == nil {
		return nil
	}

	// The first key from the request tells callers apart better than their addresses do.
	caller := h.request.ClientIP
	if i := slices.IndexFunc(v.holds, func(h *hold) bool { return h.limiter.Key.Varies() }); i >= 0 {
		caller = v.holds[i].key
	}

	body := newBodyBuffer(v, h.limiter, caller, r)
	v.bodies = append(v.bodies, body)
	return body
}

// mayBeStream reports whether the caller may expect an answer before it has sent its whole body.
func mayBeStream(r *http.Request) bool {
	kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	isDocument := r.ContentLength > 0 || slices.Contains(documentTypes, strings.ToLower(strings.TrimSpace(kind)))
	return !isDocument || caddyhttp.IsIncremental(r.Header)
}

// awaitBody waits for a small body, or for the beginning of a large one, so that a caller that stalls
// takes no slot. A body that finds no room goes on, because it needs none if its key is free.
func (v *visit) awaitBody(h *hold, body *bodyBuffer, r *http.Request) error {
	if body == nil || len(v.holds) > 1 || mayBeStream(r) {
		return nil
	}
	size, err := h.takeMemory(r)
	if err != nil {
		return nil
	}
	defer requestmemory.Return(size)

	body.start(r)
	ctx, stop := h.limiter.untilExit(body.ctx)
	defer stop()
	waitOver := time.NewTimer(max(h.limiter.Wait, slowTry))
	defer waitOver.Stop()
	for ctx.Err() == nil && !isClosed(body.arrived) {
		select {
		case <-body.arrived:
		case <-ctx.Done():
		case <-waitOver.C:
			if err := v.failIfBusy(h); err != nil {
				return err
			}
		}
	}

	if err := context.Cause(body.ctx); errors.Is(err, errBadBody) {
		return err
	}
	return nil
}

// failIfBusy refuses a slow sender when its wait is over, but only if it could not have a slot anyway.
// Otherwise the read timeouts of the server apply.
func (v *visit) failIfBusy(h *hold) error {
	if h.limiter.PerUpstream {
		return nil
	}

	err := h.acquire(v.ctx, 0)
	h.release()
	if err != nil && causeOf(err).status == http.StatusTooManyRequests {
		return err
	}
	return nil
}
