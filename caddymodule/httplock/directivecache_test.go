package httplock

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// cacheWriter has the methods of the writer of cache-handler. The module test/plugins runs the real plugin.
type cacheWriter struct{ http.ResponseWriter }

func (cacheWriter) Send() (int, error) { return 0, nil }

// behindCache serves one request with the directive "lock k", and returns what the cache has got.
func behindCache(t *testing.T) (l *lab, serve func(context.Context, caddyhttp.HandlerFunc) (*httptest.ResponseRecorder, error)) {
	l, addr := newLab(t, ""), ports.Free(t)
	l.serveRemote(addr, nil, replication.DefaultOptions())
	d := &Directive{Key: "k", Servers: []string{addr}}
	l.must(d.Provision(caddy.Context{}))
	t.Cleanup(func() { l.must(d.Cleanup()) })

	return l, func(ctx context.Context, next caddyhttp.HandlerFunc) (*httptest.ResponseRecorder, error) {
		page := httptest.NewRecorder()
		w := &caddyhttp.ResponseWriterWrapper{ResponseWriter: cacheWriter{page}}
		r := caddyhttp.PrepareRequest(httptest.NewRequestWithContext(ctx, "GET", "/", nil), caddy.NewReplacer(), w, new(caddyhttp.Server))
		return page, d.ServeHTTP(w, r, next)
	}
}

func TestRequestBehindACacheKeepsItsSlotButNotItsWriterWhenItsCallerLeaves(t *testing.T) {
	l, serve := behindCache(t)
	ctx, leave := context.WithCancel(t.Context())
	answer, returned := make(chan struct{}), make(chan error, 1)
	defer close(answer)
	var page *httptest.ResponseRecorder
	go func() {
		var err error
		page, err = serve(ctx, func(w http.ResponseWriter, _ *http.Request) error {
			leave()
			<-answer
			w.Header().Set("Set-Cookie", "private")
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, "private")
			return http.NewResponseController(w).Flush()
		})
		returned <- err
	}()

	poll.Until(t, "the directive has returned", func() bool { return len(returned) > 0 })
	if <-returned == nil {
		t.Error("got no error, so the cache would store an empty page")
	}
	l.awaitKey("k", 1, 0)
	answer <- struct{}{}
	l.awaitKey("k", 0, 0)
	if page.Body.Len() > 0 || len(page.Header()) > 0 || page.Code != http.StatusOK || page.Flushed {
		t.Errorf("the cache has got %+v after the caller left", page)
	}
}

func TestCacheGetsTheAnswerErrorOrPanicOfACallerThatStays(t *testing.T) {
	l, serve := behindCache(t)
	failure := errors.New("the handler failed")
	page, err := serve(t.Context(), func(w http.ResponseWriter, _ *http.Request) error {
		w.Header().Set("Etag", "1")
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, "page")
		return failure
	})
	if page.Body.String() != "page" || page.Header().Get("Etag") != "1" || page.Code != http.StatusCreated || !errors.Is(err, failure) {
		t.Errorf("got %+v and %v", page, err)
	}

	defer func() {
		if cause := recover(); cause != http.ErrAbortHandler {
			t.Errorf("got the panic %v, want the handler's", cause)
		}
		l.awaitKey("k", 0, 0)
	}()
	_, _ = serve(t.Context(), func(http.ResponseWriter, *http.Request) error { panic(http.ErrAbortHandler) })
}
