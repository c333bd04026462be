package httplock

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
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
	for range 40 {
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
	if good < 32 {
		t.Errorf("%d of 40 requests succeeded, and %d went to the broken back end; want at least 32", good, failed.Load())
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
				l.loadPool("", map[string]string{"/slow": "transport http {;read_timeout 500ms;}"}[path], addrs...)
				for i := 0; connection == "reused" && i < 20; i++ {
					<-l.get("/").done
				}

				c := l.get(path)
				<-c.done
				l.must(c.err)
				poll.Until(t, "a back end has the request", func() bool { return sent.Load() > 0 })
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

func TestGetSucceedsAfterTheBackEndHasAnswered500AndClosed(t *testing.T) {
	l := newLab(t, "")
	var closing sync.Map // by the address of the proxy's end
	l.loadPool("", "", l.backendsWith(1, func(w http.ResponseWriter, r *http.Request) {
		if _, closed := closing.LoadAndDelete(r.RemoteAddr); closed {
			panic(http.ErrAbortHandler) // To the proxy, this is a close that has crossed its request.
		}
		if r.URL.Path == "/bad" {
			closing.Store(r.RemoteAddr, nil)
		}
		failBadRequests(w, r)
	})...)
	for range 10 {
		l.get("/bad").want(500)
		l.get("/").want(200)
	}
}

// answer sends n requests in turn, which the back end answers with the status.
func (l *lab) answer(n int, path string, status int) {
	l.t.Helper()
	for range n {
		c := l.get(path)
		a := l.next(path)
		a.w.WriteHeader(status)
		a.finish()
		<-c.done
		l.must(c.err)
	}
}

func TestBackEndStaysAfterEachBadRequestThatIsTriedThreeTimes(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait try", "", l.backend, l.addBackend())
	_, finish := l.hold("/")
	for range 3 {
		l.answer(3, "/", 500)
		l.answer(90, "/", 200)
	}
	finish()
}

func TestMonitorThatPollsAFailingRouteIdlesNoBackEnd(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait try", "", l.backend, l.addBackend())
	_, finish := l.hold("/")
	defer finish()
	l.answer(6, "/free", 500) // All go to the back end that is not busy.
	l.answer(1, "/", 200)
}

func TestFourFailuresInARowEjectABackEndAlsoThroughAReload(t *testing.T) {
	for options, status := range map[string]int{
		"":                     500,
		"unhealthy_status 429": 429,
		"@bad status 500;replace_status @bad 200":                         500,
		"@bad status 500;handle_response @bad {;reverse_proxy FALLBACK;}": 500,
	} {
		t.Run(options, func(t *testing.T) {
			l := newLab(t, "")
			other := l.addBackend()
			options = strings.ReplaceAll(options, "FALLBACK", l.backendsWith(1, failBadRequests)[0])
			l.loadPool("wait try", options, l.backend, other)
			_, finish := l.hold("/")
			l.answer(3, "/", status)
			l.answer(1, "/free", 200) // A request without a slot resets nothing.
			l.answer(1, "/", status)
			l.get("/").want(429)
			l.awaitEvent("upstream-ejected")

			l.loadPool("wait try", options, l.backend, other)
			l.get("/").want(429)
			finish()
		})
	}
}

func TestEjectionOutlastsAReloadThatRenamesTheKey(t *testing.T) {
	l := newLab(t, "")
	other := l.addBackend()
	l.loadPool("wait try", "", l.backend, other)
	_, finish := l.hold("/")
	l.answer(4, "/", 500)
	finish()

	l.load(fmt.Sprintf("lock renamed {;per_upstream;wait try;};reverse_proxy %s %s {;lb_policy lock;}", l.backend, other))
	_, finish = l.hold("/")
	l.get("/").want(429)
	finish()
}

func TestReloadBringsBackNoFailuresThatASuccessHasCleared(t *testing.T) {
	l := newLab(t, "")
	pools := fmt.Sprintf("lock gpu {;per_upstream;wait try;};reverse_proxy /chat %s %s {;lb_policy lock;};reverse_proxy /embed %s {;lb_policy lock;}",
		l.backend, l.addBackend(), l.addBackend())
	l.load(pools)
	_, finish := l.hold("/chat")
	for range 2 {
		l.answer(3, "/chat", 500)
		l.load(pools)
		l.answer(90, "/chat", 200)
		l.load(pools)
	}
	finish()
}

func TestSecondTryInHandleResponseGoesToAnotherBackEnd(t *testing.T) {
	l := newLab(t, "")
	addrs := []string{l.backend, l.addBackend()}
	const options = "unhealthy_status 500;@busy status 503;handle_response @busy {;reverse_proxy %s %s {;lb_policy lock;};}"
	l.loadPool("limit 2", fmt.Sprintf(options, addrs[0], addrs[1]), addrs...)
	_, finish := l.hold("/") // The back end that refuses is now the less busy one.
	for range 5 {
		c := l.get("/")
		first := l.next("/")
		first.answerUnavailable()
		second := l.next("/")
		if second.backend() == first.backend() {
			t.Errorf("both tries went to %s", first.backend())
		}
		second.finish()
		c.want(200)
	}
	finish()
}

func (l *lab) awaitEvent(event string) {
	l.t.Helper()
	poll.Until(l.t, "the log has "+event, func() bool { return strings.Contains(l.log(), event) })
}

func TestBackEndsThatFailTogetherReturnTogether(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait try", "", l.backend, l.addBackend(), l.addBackend())
	l.answer(20, "/", 500)
	l.answer(3, "/", 200)
	for range 3 {
		_, finish := l.hold("/")
		defer finish()
	}
}

func TestFailuresInAPoolDoNotCountAtAnotherSite(t *testing.T) {
	l := newLab(t, "")
	l.load(fmt.Sprintf(`handle /other {;reverse_proxy %s {;fail_duration 1h;};}
		handle {;lock gpu {;per_upstream;};reverse_proxy %[1]s {;lb_policy lock;};}`, l.backendsWith(1, failBadRequests)[0]))
	l.get("/bad").want(500)
	l.get("/other").want(200)
}

func TestFailureAtAnotherSiteDoesNotCountInAPool(t *testing.T) {
	l := newLab(t, "")
	l.load(fmt.Sprintf(`handle /bad {;reverse_proxy %s {;fail_duration 1h;max_fails 5;unhealthy_status 500;};}
		handle {;lock gpu {;per_upstream;wait try;};reverse_proxy %[1]s {;lb_policy lock;unhealthy_status 503;};}`,
		l.backendsWith(1, failBadRequests)[0]))
	l.get("/bad").want(500)
	l.get("/").want(200)
}

func TestRefusedConnectionIsLoggedAndItsRequestRunsOnceElsewhere(t *testing.T) {
	for path, event := range map[string]string{"/": "upstream-unreachable", "/free": "upstream-avoided"} {
		t.Run(path, func(t *testing.T) {
			l := newLab(t, "")
			l.loadPool("limit 6", "", l.backend, ports.Free(t))
			for range 6 { // All but the first find the dead back end less busy.
				_, finish := l.hold(path)
				defer finish()
			}
			l.awaitEvent(event)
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

func TestReadTimeoutKeepsConnectionsAlive(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("", "transport http {;read_timeout 1h;}", l.backendsWith(1, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.RemoteAddr)
	})...)
	poll.Until(t, "three requests share a connection", func() bool {
		first := l.get("/").want(200).body
		return l.post("/", "prompt").want(200).body == first && l.get("/free").want(200).body == first
	})
}

func TestFailDurationReplacesTheDefaultEjection(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait try", "fail_duration 1h", l.backend, l.addBackend())
	_, finish := l.hold("/")
	l.answer(6, "/", 503)
	finish()
}

func TestMaxFailsAppliesToTheFailedConnectionsOfAMonitor(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait try", "fail_duration 1h;max_fails 100", l.backend, ports.Free(t))
	for range 6 { // All but the first find the dead back end less busy.
		_, finish := l.hold("/free")
		defer finish()
	}
	if strings.Contains(l.log(), "upstream-avoided") {
		t.Error("the back end is out before max_fails")
	}
}

func TestRequestsWithoutASlotAvoidABrokenBackEnd(t *testing.T) {
	for name, fail := range map[string]http.HandlerFunc{
		"500":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"close": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "")
			l.loadPool("", "", l.backendsWith(1, fail)[0], l.backendsWith(1, failBadRequests)[0])
			poll.Until(t, "the broken back end is out", func() bool {
				<-l.get("/free").done
				return strings.Contains(l.log(), "upstream-avoided")
			})
			for range 10 {
				l.get("/free").want(200)
			}
		})
	}
}

func TestBackEndServesATryAsSoonAsItHasAnsweredAReadinessCheck(t *testing.T) {
	l := newLab(t, "")
	addr := ports.Free(t)
	l.loadPool("wait try", "", addr)
	l.get("/").want(503)
	l.serveAt(addr, failBadRequests)
	l.get("/free").want(200)
	l.get("/").want(200)
}

func TestRoutesOfAPoolLearnOfARestartTogether(t *testing.T) {
	l, addr := newLab(t, ""), ports.Free(t)
	l.load(fmt.Sprintf("lock gpu {;per_upstream;wait try;};reverse_proxy /chat %s {;lb_policy lock;};reverse_proxy %[1]s {;lb_policy lock;}", addr))
	l.get("/chat").want(503)
	l.get("/embed").want(503)
	if got := strings.Count(l.log(), "upstream-unreachable"); got != 1 {
		t.Errorf("got %d warnings, want 1", got)
	}

	l.serveAt(addr, failBadRequests)
	poll.Until(t, "one route has found the back end again", func() bool {
		<-l.get("/chat").done
		return strings.Contains(l.log(), "upstream-returned")
	})
	l.get("/embed").want(200)
}

func TestRoutesOfAPoolFindABrokenBackEndTogether(t *testing.T) {
	l := newLab(t, "")
	l.load(fmt.Sprintf("lock gpu {;per_upstream;wait try;};reverse_proxy /chat %s %s {;lb_policy lock;};reverse_proxy %[1]s %[2]s {;lb_policy lock;}",
		l.backend, l.addBackend()))
	_, finish := l.hold("/chat")
	defer finish()
	l.answer(2, "/chat", 500)
	l.answer(2, "/embed", 500)
	l.get("/chat").want(429)
	l.get("/embed").want(429)
}

func TestTrySucceedsAfterARestartThatOnlyAMonitorHasMet(t *testing.T) {
	l := newLab(t, "")
	addr := ports.Free(t)
	l.loadPool("wait try", "", addr)
	for range 6 {
		l.get("/free").want(502)
	}
	l.serveAt(addr, failBadRequests)
	l.get("/").want(200)
}

func TestRequestWithoutASlotSurvivesARollingRestart(t *testing.T) {
	for path, event := range map[string]string{"/": "upstream-unreachable", "/free": "upstream-avoided"} {
		t.Run(path, func(t *testing.T) {
			l := newLab(t, "")
			first, second := ports.Free(t), httptest.NewServer(http.HandlerFunc(failBadRequests))
			defer second.Close()
			l.loadPool("", "transport http {;keepalive off;}", first, second.Listener.Addr().String())
			for range 64 { // Each picks a back end at random.
				l.get(path).want(200)
			}
			l.awaitEvent(event)

			l.serveAt(first, failBadRequests)
			second.Close()
			l.get("/free").want(200)
		})
	}
}

func TestPoolInHandleResponseCanPassOnTheEarlierStatus(t *testing.T) {
	l := newLab(t, "")
	primary := l.backendsWith(1, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	spare := l.backendsWith(1, func(_ http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Earlier-Status"); got != "503" {
			t.Errorf("the spare back end got the status %q, want 503", got)
		}
	})
	pool := fmt.Sprintf("reverse_proxy %s {;lb_policy lock;header_up Earlier-Status {rp.status_code};}", spare[0])
	l.load(fmt.Sprintf("lock gpu {;per_upstream;};reverse_proxy %s {;handle_response {;%s;};}", primary[0], pool))
	l.get("/").want(200)
}
