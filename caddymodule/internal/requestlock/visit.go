package requestlock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/expect"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// visitKey is the context key of a request's visit.
type visitKey struct{}

// visit is one request on its way through its limiters. Only abort may be called from another
// goroutine than the request's.
type visit struct {
	// ctx ends when the caller leaves or the visit is aborted.
	ctx      context.Context
	response response
	holds    []*hold
	// bodies are the buffers that wrap the request's body.
	bodies []*bodyBuffer
	// began tells whether work has run under the holds.
	began progress
	ended bool
}

// serveVisit handles a request at its first limiter.
func serveVisit(l *Limiter, w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) (err error) {
	caller, v := r.Context(), &visit{response: response{ResponseWriter: w}}
	ctx, cancel := context.WithCancel(context.WithValue(caller, visitKey{}, v))
	v.ctx, v.began = ctx, progressOf(r)
	v.response.onAbort(cancel)
	setContext(r, ctx)
	removeFencing(r)
	defer v.end(r)

	err = v.pass(l, &v.response, r, next)
	started, aborted := v.response.finish()
	if aborted != nil && started {
		panic(http.ErrAbortHandler) // The caller must not take a part of an answer for the whole.
	}
	if aborted != nil {
		v.response.reset(r)
		err = refusal(w, aborted)
	}
	if err != nil || v.response.outlastCaller {
		setContext(r, caller) // for handle_errors and intercept
	}
	return err
}

// setContext changes r in place, because placeholders refer to r and would not follow a copy.
func setContext(r *http.Request, ctx context.Context) { *r = *r.WithContext(ctx) }

// abort cancels the request because it no longer has all its locks.
func (v *visit) abort(cause error) { v.response.abort(cause) }

// end releases all that the visit has taken.
func (v *visit) end(r *http.Request) {
	v.ended = true
	_, _ = v.response.finish() // in case of a panic
	setFencing(r, nil)         // Error routes run without the lock.
	for _, body := range v.bodies {
		body.settle()
	}
	for _, h := range slices.Backward(v.holds) {
		h.release()
		h.limiter.exit()
	}
}

// pass takes the lock of one limiter, and calls next.
func (v *visit) pass(l *Limiter, w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	lock, err := v.lock(l, r)
	if err = v.check(err); err != nil {
		l.logReached(err)
		expect.Decline(w, r)
		if r.ProtoMajor == 1 && slices.ContainsFunc(v.bodies, (*bodyBuffer).isFilling) {
			w.Header().Set("Connection", "close") // or net/http would wait for the rest of the body
		}
		return refusal(w, err)
	}
	setFencing(r, lock)
	if l.HoldUntilAnswered && lock != nil {
		ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
		v.response.onAbort(cancel)
		v.response.outlastCaller = true
		setContext(r, ctx)
	}
	return next.ServeHTTP(w, r)
}

// check returns why the request must not go on, given the error of its acquire. The caller may have
// left just before the grant, and an earlier lock may have expired during the wait.
func (v *visit) check(err error) error {
	for _, h := range v.holds {
		if h.lock != nil && !h.lock.Held() {
			v.abort(h.lock.Err())
		}
	}
	if v.ctx.Err() != nil {
		return errCallerLeft // After an abort, serveVisit reports its cause instead.
	}
	return err
}

// lock acquires the limiter's key and sets the placeholders. The lock is nil if the request may pass
// without one.
func (v *visit) lock(l *Limiter, r *http.Request) (lock *client.Lock, err error) {
	repl := r.Context().Value(caddy.ReplacerCtxKey).(*caddy.Replacer)
	h := &hold{limiter: l}
	defer func(began time.Time) { setPlaceholders(repl, h.key, lock, time.Since(began)) }(time.Now())
	if h.key, err = l.Key.Key(r, repl, false); err != nil {
		return nil, err
	}
	if h.client, err = l.enter(); err != nil {
		return nil, err
	}
	v.holds = append(v.holds, h)
	lock, err = v.takeInOrder(h, r)
	if errors.Is(err, client.CodeBadKey) && l.Key.Varies() { // The server has a lower max_key_bytes.
		if h.key, err = l.Key.Key(r, repl, true); err == nil {
			lock, err = v.takeInOrder(h, r)
		}
	}
	return lock, err
}

func setPlaceholders(repl *caddy.Replacer, key string, lock *client.Lock, waited time.Duration) {
	token := ""
	if lock != nil {
		token = wire.FormatToken(lock.Token())
	}
	repl.Set("http.lock.key", key)
	repl.Set("http.lock.token", token)
	repl.Set("http.lock.waited", waited)
	repl.Set("http.lock.waited_ms", float64(waited.Microseconds())/1e3)
}

// takeInOrder acquires h. If h is not free and the visit holds keys that must come after it, it
// gives those back and takes them again afterwards. It keeps them and fails if work has run under them.
func (v *visit) takeInOrder(h *hold, r *http.Request) (*client.Lock, error) {
	var later []*hold
	for _, other := range v.holds {
		if other.lock == nil {
			continue
		}
		switch order := compare(other, h); {
		case order == 0 && other.limiter.Limit <= h.limiter.Limit:
			return other.lock, nil
		case order >= 0:
			later = append(later, other)
		}
	}
	body := v.watchBody(h.limiter, r)
	defer body.stop(r)
	if len(later) == 0 {
		err := v.take(h, body)
		return h.lock, err
	}
	err := h.acquire(v.ctx, 0)
	upgrade := slices.ContainsFunc(later, func(other *hold) bool { return compare(other, h) == 0 })
	if errors.Is(err, client.ErrHeld) && (h.mayWait() || upgrade) {
		if progressOf(r) != v.began {
			return nil, fmt.Errorf("%w: %w", err, errOutOfOrder)
		}
		err = v.retake(h, later, body)
	}
	for _, other := range later {
		if h.lock != nil && compare(other, h) == 0 {
			other.release() // h has the stricter limit, and one request takes one slot.
		}
	}
	return h.lock, h.limiter.unlessPassing(err)
}

// retake gives back the later keys, and takes h and them in order. If h has the key of one of them,
// h has the stricter limit and replaces it, unless h passes without a lock.
func (v *visit) retake(h *hold, later []*hold, body *bodyBuffer) error {
	for _, other := range later {
		other.release()
	}
	slices.SortFunc(later, compare)
	for _, next := range append([]*hold{h}, later...) {
		if next != h && h.lock != nil && compare(next, h) == 0 {
			continue
		}
		if err := v.take(next, body); err != nil {
			v.abort(v.check(err)) // Handlers in between must not go on without the keys given back.
			return err
		}
	}
	return nil
}

// take acquires h, and waits if it may. It tries first if waiting has a cost.
func (v *visit) take(h *hold, body *bodyBuffer) error {
	if body != nil || h.limiter.MaxQueue > 0 || !h.mayWait() {
		if err := h.acquire(v.ctx, 0); !errors.Is(err, client.ErrHeld) || !h.mayWait() {
			return h.limiter.unlessPassing(err)
		}
	}
	ctx := v.ctx
	if body != nil {
		ctx = body.start()
	}
	err := h.queue(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return h.limiter.unlessPassing(err)
}

// unlessPassing returns err, or nil if the request may go on without the lock.
func (l *Limiter) unlessPassing(err error) error {
	if l.Pass && isOutage(err) {
		return nil
	}
	return err
}

// watchBody returns a buffer for the request's body, or nil if there is no body.
func (v *visit) watchBody(l *Limiter, r *http.Request) *bodyBuffer {
	if r.ContentLength == 0 || r.Body == nil {
		return nil
	}
	body := newBodyBuffer(v.ctx, l, r)
	v.bodies = append(v.bodies, body)
	return body
}
