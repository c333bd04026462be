package httplock

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// addBackend starts another back end, with the same handler as the first.
func (l *lab) addBackend() (addr string) {
	addr = ports.Free(l.t)
	l.serveAt(addr, l.serveBackend)
	return addr
}

func (l *lab) serveAt(addr string, handler http.HandlerFunc) {
	listener, err := net.Listen("tcp", addr)
	l.must(err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler, ReadHeaderTimeout: labPatience}}
	server.Start()
	l.t.Cleanup(server.Close)
}

// backend returns the address at which the request has arrived.
func (a *arrival) backend() string { return fmt.Sprint(a.Context().Value(http.LocalAddrContextKey)) }

func (l *lab) loadPool(lockOptions, proxyOptions string, upstreams ...string) {
	l.t.Helper()
	l.load(fmt.Sprintf("@limited not path /free;lock @limited gpu {;per_upstream;%s;};reverse_proxy %s {;lb_policy lock;%s;}",
		lockOptions, strings.Join(upstreams, " "), proxyOptions))
}

func (l *lab) awaitWaiters(n int) {
	l.t.Helper()
	poll.Until(l.t, fmt.Sprint("the node has ", n, " waiters"), func() bool { return l.node().Stats().Waiting == n })
}

// wantUnderLock checks that a request has reached the back end, with its body and that back end's lock.
func (l *lab) wantUnderLock(a *arrival, backend string) *arrival {
	l.t.Helper()
	lock, _, _ := l.node().Lock("gpu/" + backend)
	if a.backend() != backend || a.body != "prompt" || a.Header.Get(fence.Header) != strconv.FormatUint(lock.Token, 10) {
		l.t.Errorf("%s got %q with %v, want %s and the token %d", a.backend(), a.body, a.Header, backend, lock.Token)
	}
	return a
}

func TestExampleSendsEachRequestToTheFreeBackEnd(t *testing.T) {
	inEachProtocol(t, "", func(t *testing.T, l *lab) {
		l.loadExample(5, "llm-a:8000", l.backend, "llm-b:8000", l.addBackend())
		_, finishSlow := l.hold("/slow")
		fast, finishFast := l.hold("/fast")
		var calls []*call
		for i := range 5 {
			calls = append(calls, l.post(fmt.Sprint("/", i), "prompt"))
			l.awaitWaiters(i + 1)
		}

		calls[4].leave()
		l.awaitWaiters(4)
		finishFast()
		for i := range 4 {
			l.wantUnderLock(l.next(fmt.Sprint("/", i)), fast.backend()).finish()
		}
		finishSlow()
		wantAll(calls[:4], 200)
		l.awaitMetric("requests_total", 6, "gpu/*", "granted")
	})
}

func TestEachBackEndHasTheLimitAndAllShareOneQueue(t *testing.T) {
	l := newLab(t, "")
	other := l.addBackend()
	l.loadPool("limit 2;max_queue 1", "lb_try_duration 1h", l.backend, other, other)
	for _, path := range []string{"/", "/", "/", "/", "/free"} {
		_, finish := l.hold(path)
		defer finish()
	}
	l.awaitKey("gpu/"+l.backend, 2, 0)
	l.awaitKey("gpu/"+other, 2, 0)

	waiter := l.get("/")
	l.awaitWaiters(1)
	l.get("/").want(429)
	waiter.leave()
	l.awaitWaiters(0)
}

func TestBackEndThatIsDownCausesNoErrorsAndIsUsedWhenItReturns(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for seconds")
	l, down := newLab(t, ""), ports.Free(t)
	l.loadPool("", "header_up X-Attempt {upstream_hostport}", down, l.backend)
	var calls []*call
	for range 8 {
		calls = append(calls, l.post("/", "prompt"))
	}
	l.awaitWaiters(7)
	for range 7 {
		l.wantUnderLock(l.next("/"), l.backend).finish()
	}
	busy := l.next("/")

	l.serveAt(down, l.serveBackend)
	calls = append(calls, l.post("/", "prompt"))
	l.wantUnderLock(l.next("/"), down).finish()
	busy.finish()
	wantAll(calls, 200)
}

func TestBackEndThatFailsItsHealthCheckGetsNoRequests(t *testing.T) {
	l, addr := newLab(t, ""), ports.Free(t)
	var healthy atomic.Bool
	var checks atomic.Int32
	l.serveAt(addr, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" {
			l.serveBackend(w, r)
		} else if !healthy.Load() {
			checks.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	l.loadPool("max_queue 1", "health_uri /health;health_interval 20ms", addr)
	poll.Until(t, "Caddy knows that the back end is down", func() bool { return checks.Load() > 2 })

	c := l.post("/", "prompt")
	l.awaitMetric("waiting", 1)
	l.get("/").want(429)
	healthy.Store(true)
	l.wantUnderLock(l.next("/"), addr).finish()
	c.want(200)
}

func TestBackEndThatAnswers503DoesNotDrainTheQueue(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("", "", l.backend, l.addBackend())
	_, finish := l.hold("/")
	for range 8 { // The sixth request waits, unless the machine is so slow that the ejection has ended.
		c := l.get("/")
		poll.Until(t, "the request runs or waits", func() bool { return len(l.arrivals)+l.node().Stats().Waiting > 0 })
		if len(l.arrivals) == 0 {
			finish()
			l.next("/").finish()
			c.want(200)
			return
		}

		l.next("/").answerUnavailable()
		c.want(503)
	}
	t.Error("no request waited for the back end that works")
}

func TestOnlyBackEndIsNotPausedForAnswering503(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait try", "", l.backend)
	for range 3 {
		c := l.get("/")
		l.next("/").answerUnavailable()
		c.want(503)
	}
}

func (a *arrival) answerUnavailable() {
	a.w.Header().Set("Retry-After", "1")
	a.w.WriteHeader(http.StatusServiceUnavailable)
	a.finish()
}

func TestRequestGets503IfAllBackEndsStayDown(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("wait 20ms", "", ports.Free(t), ports.Free(t))
	if body := l.get("/").want(503).body; !strings.HasPrefix(body, "No back end is up.") {
		t.Errorf("got %q", body)
	}
}

func TestReloadAddsAndRemovesBackEndsForRequestsThatWait(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("", "", l.backend)
	_, finish := l.hold("/")
	calls := []*call{l.post("/", "prompt"), l.post("/", "prompt")}
	l.awaitWaiters(2)

	added := l.addBackend()
	l.loadPool("", "", l.backend, added)
	first := l.wantUnderLock(l.next("/"), added)

	l.loadPool("", "", added)
	finish()
	first.finish()
	l.wantUnderLock(l.next("/"), added).finish()
	wantAll(calls, 200)
}
