package requestlock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"sync"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/routing"
)

// errAbandoned also goes to the other callers for which the cache has sent this one request.
var errAbandoned = errors.New("the caller for which the cache sent the request has left")

// NeedsDetaching reports whether r is at its first limiter, and the plugin cache-handler collects its answer.
// Serve such a request with [ServeDetached].
//
// Reliance: The plugin's writer has the method Send. The routes do not tell whether a request has passed a
// cache, as in a named route. See TestEachCallerBehindACacheGetsItsOwnPage in test/plugins.
func NeedsDetaching(w http.ResponseWriter, r *http.Request) bool {
	for {
		switch writer := w.(type) {
		case interface{ Send() (int, error) }:
			return visitOf(r) == nil
		case interface{ Unwrap() http.ResponseWriter }:
			w = writer.Unwrap()
		default:
			return false
		}
	}
}

// ServeDetached runs serve, but returns as soon as the caller leaves. The request then lingers without w.
//
// The cache does not wait for its next handler. When a caller leaves, it lends the buffer behind w to the next
// caller, which would get the late answer. Dropping that answer is not enough, because the cache makes a retry
// share the result of a handler that has not returned.
//
// Other requests are not served this way, because Caddy's log and error routes would use a request that still runs.
func ServeDetached(w http.ResponseWriter, r *http.Request, serve func(http.ResponseWriter) error) error {
	type result struct {
		err      error
		panicked any
	}
	caller, done := r.Context(), make(chan result, 1)
	writer := &detachedWriter{caller: caller, cache: w, dropped: make(http.Header)}
	go func() {
		var err error
		defer func() {
			cause := recover()
			if cause != nil && cause != http.ErrAbortHandler { // It may have no one to go to.
				warn("a handler panicked", zap.String("cause", fmt.Sprint(cause)), zap.ByteString("stack", debug.Stack()))
			}
			done <- result{err, cause}
		}()
		err = serve(writer)
	}()

	select {
	case <-caller.Done():
	case end := <-done:
		if end.panicked != nil {
			panic(end.panicked)
		}
		if caller.Err() == nil { // Otherwise the answer may lack its end, and the cache must not store it.
			return end.err
		}
	}

	writer.mu.Lock() // A write may be under way.
	defer writer.mu.Unlock()
	return caddyhttp.Error(http.StatusServiceUnavailable, errAbandoned)
}

// isAbandoned reports whether [ServeDetached] returns without the visit, so that Caddy has taken the request back.
func (v *visit) isAbandoned() bool {
	if v.caller.Err() == nil {
		return false
	}
	_, detached := routing.Innermost(v.response.ResponseWriter).(*detachedWriter)
	return detached
}

// detachedWriter passes an answer to the cache until the caller leaves, and drops the rest. It has no Unwrap,
// so that nothing gets around it.
type detachedWriter struct {
	caller context.Context
	// dropped is the header once the caller has left.
	dropped http.Header

	mu    sync.Mutex
	cache http.ResponseWriter
}

// ifPresent calls use, unless the caller has left.
func (w *detachedWriter) ifPresent(use func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.caller.Err() == nil {
		use()
	}
}

func (w *detachedWriter) Header() http.Header {
	header := w.dropped
	w.ifPresent(func() { header = w.cache.Header() })
	return header
}

func (w *detachedWriter) WriteHeader(status int) {
	w.ifPresent(func() { w.cache.WriteHeader(status) })
}

func (w *detachedWriter) Write(p []byte) (n int, err error) {
	n = len(p)
	w.ifPresent(func() { n, err = w.cache.Write(p) })
	return n, err
}

// FlushError serves [http.ResponseController].
func (w *detachedWriter) FlushError() (err error) {
	w.ifPresent(func() { err = http.NewResponseController(w.cache).Flush() })
	return err
}
