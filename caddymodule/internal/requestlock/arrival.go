package requestlock

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/routing"
)

// arrivalVar names the variable of a request that has its arrival.
const arrivalVar = "lock.arrival"

// outdatedKey is the context key of the visit that a request was on before it started over.
type outdatedKey struct{}

// arrival is a request as it was before any handler changed it.
//
// A reload shuts down the handlers behind a waiting request: their health checks stop, and their back
// ends may be gone. So the request returns through all its handlers, and starts over at the new server.
// Joining the new handlers midway would be unsafe, because a login may have moved across the lock.
type arrival struct {
	request *http.Request
	// outdated is the visit that has asked to start over at successor, or nil.
	outdated  *visit
	successor *caddyhttp.Server
	// withoutSlot is the latest attempt at a pool in which the request takes no slot, or nil.
	withoutSlot *attempt
}

// serveArrival runs around all routes of a server that has a limiter.
func serveArrival(w http.ResponseWriter, r *http.Request, routes caddyhttp.Handler) error {
	ctx := r.Context()
	a := &arrival{request: r.Clone(ctx)}
	caddyhttp.SetVar(ctx, arrivalVar, a)
	defer func() {
		if a.outdated != nil {
			a.outdated.release()
		}
	}()

	err := routes.ServeHTTP(w, r)
	a.withoutSlot.reportEnd(a.request, err)
	if a.outdated == nil || !errors.Is(err, errReloaded) {
		explainRefusal(w, a.request, err)
		return err
	}

	caddyhttp.SetVar(ctx, caddyhttp.LogSkipVar, true) // The successor logs the request.
	w = routing.Innermost(w)
	clear(w.Header())
	a.successor.ServeHTTP(w, a.request.WithContext(context.WithValue(ctx, outdatedKey{}, a.outdated)))
	return nil
}

// arrivalOf returns the arrival of r, or nil. An error route has none, because work may have run before it.
func arrivalOf(r *http.Request) *arrival {
	if r.Context().Value(caddyhttp.ErrorCtxKey) != nil {
		return nil
	}
	a, _ := caddyhttp.GetVar(r.Context(), arrivalVar).(*arrival)
	return a
}

// successor returns the server at which the request can start over. It returns nil if that would
// repeat work, or if the body is no longer the one that the caller sent.
func (v *visit) successor(h *hold, r *http.Request) *caddyhttp.Server {
	if v.arrival == nil || arrivalOf(r) == nil || h.limiter.Place.InResponse {
		return nil
	}
	if h.limiter.Place.Detached && progressOf(r) != (progress{}) {
		return nil // A handle_response may have invoked the named route.
	}

	sent := v.arrival.request
	if v.body().wasRead() || r.ContentLength != sent.ContentLength || r.Header.Get("Content-Encoding") != sent.Header.Get("Content-Encoding") {
		return nil
	}
	return routing.Successor(r)
}

// askToStartOver makes serveArrival start the request over when it gets errReloaded, if that is possible.
func (v *visit) askToStartOver(h *hold, r *http.Request) {
	server := v.successor(h, r)
	if server == nil {
		return
	}

	// The next visit sees only this one, so it must find here what this one has not inherited yet.
	if previous := v.previous(); previous != nil {
		v.holds = append(v.holds, previous.holds...)
		v.queued = v.queued || previous.queued
		previous.holds = nil
	}

	v.arrival.outdated = v
	v.arrival.successor = server
	v.arrival.request.Body = r.Body
	v.arrival.request.Trailer = r.Trailer
}

func (v *visit) startsOver() bool { return v.arrival != nil && v.arrival.outdated == v }

// previous returns the visit that the request was on before it started over, or nil.
func (v *visit) previous() *visit {
	outdated, _ := v.caller.Value(outdatedKey{}).(*visit)
	return outdated
}

// inherit takes over a slot that the previous visit has on the same terms, or returns nil. So a reload
// costs no request its turn.
func (v *visit) inherit(l *Limiter, key string) *hold {
	previous := v.previous()
	if previous == nil || l.PerUpstream {
		return nil
	}

	for i, h := range previous.holds {
		if h.running && h.usage == l.usage && h.line.key == key && h.limiter.servers == l.servers && h.limiter.Limit == l.Limit {
			previous.holds = slices.Delete(previous.holds, i, i+1)
			v.holds = append(v.holds, h)
			h.change(func() { h.limiter, h.visit = l, v })
			return h
		}
	}
	return nil
}

// resumeWait lets a new hold continue the wait of the previous visit, and its place in the queue for upstreams.
func (v *visit) resumeWait(h *hold) {
	previous := v.previous()
	if previous == nil {
		return
	}

	h.hadPlace = previous.queued
	for i, old := range previous.holds {
		if old.usage != h.usage {
			continue
		}
		h.waited, h.arrived = old.waited, old.arrived
		beforeRetry := old.mayWaitFor - old.limiter.Wait // A retry has got a new wait.
		h.mayWaitFor = beforeRetry + h.limiter.Wait

		sameQueue := old.limiter.PerUpstream && old.key == h.key && old.limiter.servers == h.limiter.servers
		if sameQueue && previous.queued && h.mayWait() {
			h.waiter, old.waiter = old.waiter, nil
			h.note = old.note // The waiter's places have this one.
			old.exit()
			previous.holds = slices.Delete(previous.holds, i, i+1)
			previous.settleBodies()
			v.queued = true
			return // Later directives can still inherit their slots, because the wait comes after them.
		}
	}
	v.releasePrevious()
}

// releasePrevious releases what the previous visit still has, because the request could otherwise wait for
// itself, and its body would count twice.
func (v *visit) releasePrevious() {
	if previous := v.previous(); previous != nil {
		previous.release()
		previous.holds = nil
	}
}
