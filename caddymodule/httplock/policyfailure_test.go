package httplock

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/test/ports"
)

// backendsWith starts n back ends with one handler.
func (l *lab) backendsWith(n int, handler http.HandlerFunc) (addrs []string) {
	for range n {
		addr := ports.Free(l.t)
		l.serveAt(addr, handler)
		addrs = append(addrs, addr)
	}
	return addrs
}

func failBadRequests(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/bad" {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func TestBackEndThatAnswers500FailsOnlyAHandfulOfRequests(t *testing.T) {
	l := newLab(t, "")
	var failed atomic.Int32
	broken := l.backendsWith(1, func(w http.ResponseWriter, _ *http.Request) {
		failed.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	})
	l.loadPool("", "", append(broken, l.backendsWith(3, failBadRequests)...)...)

	var calls []*call
	for range 60 {
		calls = append(calls, l.post("/", "prompt"))
	}
	good := 0
	for _, c := range calls {
		<-c.done
		l.must(c.err)
		if c.StatusCode == http.StatusOK {
			good++
		}
	}
	if good < 55 {
		t.Errorf("%d of 60 requests succeeded, and %d went to the broken back end; want at least 55", good, failed.Load())
	}
}

func TestBadRequestsDoNotTakeAllBackEndsOut(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait try", "", l.backendsWith(4, failBadRequests)...)
	for range 30 {
		l.get("/bad").want(500)
		l.get("/").want(200)
	}
}

func TestRequestThatHasReachedABackEndIsNotSentAgain(t *testing.T) {
	for _, connection := range []string{"new", "reused"} {
		for _, path := range []string{"/crash", "/slow", "/free"} {
			t.Run(connection+path, func(t *testing.T) {
				l := newLab(t, "")
				var sent atomic.Int32
				var addrs []string
				for range 3 {
					server := httptest.NewUnstartedServer(nil)
					server.Config.Handler = crashOrHang(t, server.Listener, &sent)
					server.Start()
					t.Cleanup(server.Close)
					addrs = append(addrs, server.Listener.Addr().String())
				}
				l.loadPool("", "transport http {;read_timeout 500ms;}", addrs...)
				for i := 0; connection == "reused" && i < 20; i++ {
					<-l.get("/").done
				}

				c := l.get(path)
				<-c.done
				l.must(c.err)
				if failed := c.StatusCode == 502 || c.StatusCode == 504; !failed || sent.Load() != 1 {
					t.Errorf("got %s after %d attempts, want 502 or 504 after one", c.Status, sent.Load())
				}
			})
		}
	}
}

func crashOrHang(t *testing.T, listener net.Listener, sent *atomic.Int32) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/crash", "/free": // The second takes no slot.
			sent.Add(1)
			listener.Close()
			panic(http.ErrAbortHandler)
		case "/slow":
			sent.Add(1)
			<-t.Context().Done()
		}
	}
}

func TestConfiguredRetriesSendAGetAgain(t *testing.T) {
	l := newLab(t, "")
	var sent atomic.Int32
	l.loadPool("", "lb_retries 1", l.backendsWith(2, func(http.ResponseWriter, *http.Request) {
		if sent.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
	})...)
	l.get("/").want(200)
}
