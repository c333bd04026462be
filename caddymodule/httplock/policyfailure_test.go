package httplock

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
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

// warmUp leaves n idle connections to the back end, whose handler passes "/" on to the lab.
func (l *lab) warmUp(n int) {
	var finishes []func()
	for range n {
		_, finish := l.hold("/")
		finishes = append(finishes, finish)
	}
	for _, finish := range finishes {
		finish()
	}
}

// letConnectionsIdle returns when connections have idled long enough for a keep-alive timeout. It takes the
// time from a request that waits in vain.
func (l *lab) letConnectionsIdle() {
	l.get("/idle").want(429)
}

// loadIdlingSite loads a pool with four slots at one back end, and the route of letConnectionsIdle.
func (l *lab) loadIdlingSite(backend string, proxyOptions ...string) {
	l.t.Helper()
	l.load(`handle /idle {;lock idle {;wait 600ms;};};handle /busy {;lock idle;reverse_proxy ` + l.backend + `;}
		handle {;lock gpu {;per_upstream;limit 4;};reverse_proxy ` + backend + ` {;lb_policy lock;` + strings.Join(proxyOptions, ";") + `;};}`)
	l.hold("/busy") // until the test ends
}

func TestGetThatCrashesAWorkerIsDeliveredOnce(t *testing.T) {
	for _, connections := range []string{"just used", "idle"} {
		t.Run(connections, func(t *testing.T) {
			l := newLab(t, "")
			var sent atomic.Int32
			l.loadIdlingSite(l.backendsWith(1, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/crash" {
					sent.Add(1)
					panic(http.ErrAbortHandler)
				}
				l.serveBackend(w, r)
			})[0])
			l.warmUp(4)
			if connections == "idle" {
				l.letConnectionsIdle()
			}

			l.get("/crash").want(502)
			if got := sent.Load(); got != 1 {
				t.Errorf("the back end got the request %d times, want once", got)
			}
		})
	}
}

func TestGetSucceedsWhileTheBackEndClosesItsIdleConnections(t *testing.T) {
	l := newLab(t, "")
	var closing sync.Map // by the address of the proxy's end
	l.loadIdlingSite(l.backendsWith(1, func(w http.ResponseWriter, r *http.Request) {
		if _, used := closing.LoadOrStore(r.RemoteAddr, nil); used {
			panic(http.ErrAbortHandler) // To the proxy, this is a close that has crossed its request.
		}
		l.serveBackend(w, r)
	})[0])
	l.warmUp(4)
	l.letConnectionsIdle()

	_, finish := l.hold("/")
	finish()
}

func TestIdleHTTP2ConnectionToABackEndIsUsedAgain(t *testing.T) {
	for scheme, options := range map[string]string{"h2c": "", "https": "transport http {;tls_insecure_skip_verify;}"} {
		t.Run(scheme, func(t *testing.T) {
			l := newLab(t, "")
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.WriteString(w, r.Proto+" from "+r.RemoteAddr)
			}))
			if scheme == "https" {
				server.EnableHTTP2 = true
				server.StartTLS()
			} else {
				server.Config.Protocols = new(http.Protocols)
				server.Config.Protocols.SetUnencryptedHTTP2(true)
				server.Start()
			}
			t.Cleanup(server.Close)
			l.loadIdlingSite(scheme+"://"+server.Listener.Addr().String(), options)

			first := l.get("/").want(200).body
			l.letConnectionsIdle()
			if second := l.get("/").want(200).body; second != first || !strings.HasPrefix(first, "HTTP/2") {
				t.Errorf("got %q and then %q, want one HTTP/2 connection", first, second)
			}
		})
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
