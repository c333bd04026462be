package httplock

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/ports"
)

// trailerAtEnd is an empty body that sets a trailer as net/http does: in the goroutine that reads it.
type trailerAtEnd struct {
	trailer     http.Header
	send, ended chan struct{}
}

func (b trailerAtEnd) Read([]byte) (int, error) {
	<-b.send
	b.trailer.Set("X-Sum", "1")
	close(b.ended)
	return 0, io.EOF
}

// A handler that copied the trailers while they changed would crash the process.
func TestTrailersOfAWaitingRequestChangeOnlyWhenItsHandlerReads(t *testing.T) {
	l, addr := newLab(t, ""), ports.Free(t)
	l.serveRemote(addr, nil, replication.DefaultOptions())
	l.load("lock k {;servers " + addr + ";}")
	d := &Directive{Key: "k", Servers: []string{addr}}
	l.must(d.Provision(caddy.Context{}))
	defer d.Cleanup()
	_, finish := l.hold("/")

	body := trailerAtEnd{http.Header{"X-Sum": nil}, make(chan struct{}), make(chan struct{})}
	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/", body)
	r.Trailer = body.trailer
	served := make(chan error)
	go func() {
		served <- d.ServeHTTP(w, caddyhttp.PrepareRequest(r, caddy.NewReplacer(), w, new(caddyhttp.Server)),
			caddyhttp.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) error {
				close(body.send)
				<-body.ended
				before := r.Trailer.Get("X-Sum")
				_, err := io.ReadAll(r.Body)
				if after := r.Trailer.Get("X-Sum"); before != "" || after != "1" {
					t.Errorf("the trailer is %q before the read and %q after it", before, after)
				}
				return err
			}))
	}()
	l.awaitKey("k", 1, 1)
	finish()
	l.must(<-served)
}
