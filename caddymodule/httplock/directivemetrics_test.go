package httplock

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// metric returns the sum of the series that have all the label values. A histogram gives its count.
func (l *lab) metric(name string, values ...string) (sum float64) {
	ctx := caddy.ActiveContext()
	families, err := ctx.GetMetricsRegistry().Gather()
	l.must(err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			missing := len(values)
			for _, label := range m.GetLabel() {
				if slices.Contains(values, label.GetValue()) {
					missing--
				}
			}
			if family.GetName() == name && missing == 0 {
				sum += m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	return sum
}

func (l *lab) awaitMetric(name string, want float64, values ...string) {
	l.t.Helper()
	poll.Until(l.t, fmt.Sprint(name, values, " is ", want), func() bool { return l.metric("caddy_lock_directive_"+name, values...) == want })
}

func TestProxyAndServerCountEachRequestOnce(t *testing.T) {
	const key = "m/{http.request.host}"
	l, addr := newLab(t, ""), ports.Free(t)
	l.serveRemote(addr, nil, replication.DefaultOptions())
	l.load("lock /never other {;servers " + addr + ";};lock " + key + " {;max_queue 3;servers " + addr + ";}")
	_, finish := l.hold("/")
	calls := l.queue("m/127.0.0.1", 1, 3)
	l.get("/").want(429)
	for name, want := range map[string]float64{"in_use": 1, "limit": 1, "waiting": 3} {
		l.awaitMetric(name, want, key, addr)
	}

	calls[2].leave()
	l.awaitKey("m/127.0.0.1", 1, 2)
	finish()
	l.next("/0").finish()
	l.next("/1").finish()
	wantAll(calls[:2], 200)
	for outcome, want := range map[string]float64{"granted": 3, "max_queue": 1, "caller_left": 1, "timeout": 0} {
		l.awaitMetric("requests_total", want, key, outcome)
	}
	l.awaitMetric("wait_seconds", 5)
	l.awaitMetric("in_use", 0)
	if stats := l.node().Stats(); stats.Granted != 3 || stats.TimedOut != 0 {
		t.Errorf("the server has %+v, want 3 grants and no timeout", stats)
	}
}

func TestOperatorSeesWhichRequestHoldsASlot(t *testing.T) {
	l := newLab(t, "lock k")
	a, finish := l.hold("/work?secret=1")
	defer finish()

	w, route := httptest.NewRecorder(), new(Requests).Routes()[0]
	l.must(route.Handler.ServeHTTP(w, httptest.NewRequest("GET", route.Pattern, nil)))
	var got struct{ Requests []requestlock.Request }
	l.must(json.Unmarshal(w.Body.Bytes(), &got))
	if len(got.Requests) != 1 {
		t.Fatalf("got %s", w.Body)
	}

	want := requestlock.Request{
		Key: "k", Token: a.Header.Get(fence.Header), Method: "GET", Host: l.addr, Path: "/work", ClientIP: "127.0.0.1", Held: got.Requests[0].Held,
	}
	if got.Requests[0] != want {
		t.Errorf("got %s, want %+v", w.Body, want)
	}
}

func TestRefusalHasAReasonAndATimeFromTheQueue(t *testing.T) {
	for _, errorRoutes := range []string{"", "handle_errors 404 {;respond missing;}"} {
		t.Run(errorRoutes, func(t *testing.T) {
			l := newLab(t, "@long not path /short;lock @long k {;max_queue 20;};lock /short k {;wait 200ms;};"+errorRoutes)
			_, finish := l.hold("/")
			if body := l.get("/short").want(429).body; !strings.HasPrefix(body, "All slots are in use.") {
				t.Errorf("got %q", body)
			}

			// Each of the 20 waiters will need at least the 200 ms that the holder has taken so far.
			calls := l.queue("k", 1, 20)
			refused := l.get("/").want(429)
			seconds, _ := strconv.Atoi(refused.Header.Get("Retry-After"))
			if seconds < 4 || refused.body != fmt.Sprintf("The queue is full. Try again in %d s.\n", seconds) {
				t.Errorf("got %q with %v", refused.body, refused.Header)
			}

			finish()
			for range calls {
				l.nextAny().finish()
			}
			wantAll(calls, 200)
		})
	}
}
