package requestlock

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// visitKey is the context key of a request's visit.
type visitKey struct{}

// visit is one request on its way through its limiters. Other goroutines than the request's use only
// caller and response.
type visit struct {
	// caller ends when the caller leaves. ctx also ends when the visit is aborted.
	caller, ctx context.Context
	response    response

	// arrival is nil if the request cannot start over.
	arrival *arrival
	holds   []*hold
	// bodies are the buffers that wrap the request's body, the outermost last.
	bodies []*bodyBuffer
	// began tells whether work has run under the holds.
	began progress
	// queued is set once the request has waited for a key.
	queued bool
	ended  bool
}

// visitOf returns the visit that r is on, or nil.
func visitOf(r *http.Request) *visit {
	if v, ok := r.Context().Value(visitKey{}).(*visit); ok && !v.ended {
		return v
	}
	return nil
}

func replacerOf(r *http.Request) *caddy.Replacer {
	return r.Context().Value(caddy.ReplacerCtxKey).(*caddy.Replacer)
}

// beginVisit gives r a context that the visit cancels, and no longer the caller.
func beginVisit(w http.ResponseWriter, r *http.Request) *visit {
	v := &visit{caller: r.Context(), arrival: arrivalOf(r), began: progressOf(r)}
	waits, endWaits := context.WithCancel(v.caller)
	work, endWork := context.WithCancel(context.WithoutCancel(v.caller))
	v.ctx = waits
	v.response = response{ResponseWriter: w, isHead: r.Method == http.MethodHead, cancel: func() {
		endWaits()
		endWork()
	}}
	context.AfterFunc(v.caller, v.response.noteCallerLeft)

	work = httptrace.WithClientTrace(work, &httptrace.ClientTrace{
		GetConn: func(string) { v.cancelIfCallerLeft() }, // A retry would begin new work.
	})
	setContext(r, context.WithValue(work, visitKey{}, v))
	removeFencing(r)
	return v
}

// setContext changes r in place, because placeholders refer to r and would not follow a copy.
func setContext(r *http.Request, ctx context.Context) { *r = *r.WithContext(ctx) }

// serveVisit handles a request at its first limiter.
func serveVisit(l *Limiter, w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	v := beginVisit(w, r)
	defer v.end(r)

	err := v.pass(l, &v.response, r, next)
	started, aborted := v.response.finish()
	if v.isAbandoned() {
		return errAbandoned
	}
	if aborted != nil && started {
		panic(http.ErrAbortHandler) // The caller must not take a part of an answer for the whole.
	}
	if aborted != nil {
		v.response.reset(r)
		err = refuse(w, aborted, v.holds[len(v.holds)-1])
	}
	if err == nil {
		return nil
	}

	setContext(r, v.caller) // for handle_errors
	if v.arrival == nil {
		explainRefusal(w, r, err)
	}
	return err
}

// end releases all that the visit has taken, unless the request is about to start over with it.
func (v *visit) end(r *http.Request) {
	v.ended = true
	_, _ = v.response.finish() // in case of a panic
	if !v.isAbandoned() {
		setFencing(r, nil) // Error routes run without the lock.
	}

	if !v.startsOver() {
		v.release()
		v.response.writeEnd()
	}
}

func (v *visit) settleBodies() {
	for _, body := range v.bodies {
		body.settle()
	}
}

func (v *visit) release() {
	v.settleBodies()
	for _, h := range slices.Backward(v.holds) {
		h.exit()
	}
}

// pass takes the lock of one limiter, and calls next.
func (v *visit) pass(l *Limiter, w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	var h *hold
	for _, each := range append(l.takenFirst(r), l) {
		var err error
		h, err = v.lock(each, r)
		if err = v.decide(h, r, err); err != nil {
			return v.refuse(h, w, r, err)
		}
	}

	setFencing(r, v.lockOn(h))
	v.response.allowLingering(l)
	if l.Linger > 0 {
		hideDeadline(r)
	}
	v.response.delaysEnd = v.response.delaysEnd || l.Wait == 0
	if h.upstreams != nil {
		return v.serveUpstreams(h, w, r, next)
	}
	return next.ServeHTTP(w, r)
}

// lock acquires the limiter's key. It always returns a hold.
func (v *visit) lock(l *Limiter, r *http.Request) (*hold, error) {
	key, err := l.keyOf(r, r.URL, false)
	if h := v.existingHold(l, key); h != nil {
		return h, nil
	}

	h := v.newHold(l, key, r)
	switch {
	case isLacking(err) && isPreflight(r):
		return h, nil
	case err != nil:
		return h, errors.Join(errNoKey, err)
	case l.PerUpstream && v.upstreamHold() != nil:
		return h, errTwoPools
	}
	if err := h.enter(); err != nil {
		return h, err
	}

	body := v.watchBody(h, r)
	err = v.awaitBody(h, body, r)
	if err == nil && l.PerUpstream {
		h.upstreams = new(upstreams)
		body.start(r)
		return h, nil
	}
	if v.upstreamHold() == nil { // Otherwise the wait for an upstream is still to come.
		defer body.stop()
	}
	if err != nil {
		return h, err
	}

	err = v.takeInOrder(h, r)
	if h.shortenKey(r, err) {
		err = v.takeInOrder(h, r)
	}
	return h, err
}

// isPreflight reports whether a browser asks for permission to send a request. It sends no credentials
// with that question, so there is often nothing to make a key of.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.ContentLength <= 0 &&
		r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// existingHold returns the hold that the request has taken for l ahead of time or before a reload, or nil.
func (v *visit) existingHold(l *Limiter, key string) *hold {
	for _, h := range v.holds {
		if h.limiter == l && h.running && h.line.key == key {
			return h
		}
	}
	return v.inherit(l, key)
}

// lockOn returns the visit's lock on the key of h, which another hold may have taken, or nil.
func (v *visit) lockOn(h *hold) *client.Lock {
	for _, other := range v.holds {
		if other.lock != nil && other.key == h.key && compare(other, h) == 0 {
			return other.lock
		}
	}
	return nil
}

// decide returns why the request must not go on, given the error of an acquire. It also sets the
// placeholders and the outcome.
func (v *visit) decide(h *hold, r *http.Request, err error) error {
	if err == nil && h.limiter.isOutdated() && (v.queued || v.successor(h, r) != nil) {
		err = errReloaded
	}
	err = v.check(err)

	key, token := h.key, ""
	h.outcome = outcomePassed
	if lock := v.lockOn(h); lock != nil {
		key, token = lock.Key(), wire.FormatToken(lock.Token())
		h.outcome = outcomeGranted
	}

	repl := replacerOf(r)
	repl.Set("http.lock.key", key)
	repl.Set("http.lock.token", token)
	repl.Set("http.lock.waited", h.waited)
	repl.Set("http.lock.waited_ms", float64(h.waited.Microseconds())/1e3)
	return err
}

// check returns err, unless the visit has ended. The caller may have left just before the grant, and an
// earlier lock may have expired during the wait.
func (v *visit) check(err error) error {
	for _, h := range v.holds {
		if h.lock != nil && !h.lock.Held() {
			h.noteLoss(h.lock.Token(), h.lock.Err())
		}
	}
	if v.ctx.Err() != nil {
		return errCallerLeft // After an abort, serveVisit reports its cause instead.
	}
	return err
}
