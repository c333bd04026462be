package httplock

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestReloadKeepsTheOrderAmongTheWaitersOfSeveralProxies(t *testing.T) {
	// The other back ends are held for repair, so that one request runs at a time.
	for name, others := range map[string][]int{"same back ends": {0}, "one more": {0, 1}, "one fewer": {}} {
		t.Run(name, func(t *testing.T) {
			l, server := newLab(t, ""), ports.Free(t)
			l.serveRemote(server, nil, replication.DefaultOptions())
			rival, err := client.New([]string{server}, client.WithIndependentCallers())
			l.must(err)
			defer rival.Close(context.Background())
			spare := []string{l.addBackend(), l.addBackend()}
			_, err = rival.AcquireSome(t.Context(), []string{"gpu/" + spare[0], "gpu/" + spare[1]}, 2)
			l.must(err)

			l.loadPool("servers "+server, "", l.backend, spare[0])
			_, finish := l.hold("/")
			var calls []*call
			rivals := make(chan *client.Lock, 3)
			for i := range 3 {
				calls = append(calls, l.post(fmt.Sprint("/", i), "prompt"))
				l.awaitWaiters(2*i + 1)
				go func() {
					lock, _ := rival.AcquireAny(t.Context(), []string{"gpu/" + l.backend, "gpu/" + spare[0]})
					rivals <- lock
				}()
				l.awaitWaiters(2*i + 2)
			}

			after := []string{l.backend}
			for _, i := range others {
				after = append(after, spare[i])
			}
			l.loadPool("servers "+server, "header_up X-Colour red", after...)
			l.loadPool("servers "+server, "header_up X-Colour green", after...)
			finish()
			for i := range 3 {
				a := l.wantUnderLock(l.next(fmt.Sprint("/", i)), l.backend)
				if got := a.Header.Get("X-Colour"); got != "green" {
					t.Errorf("the request has the colour %q, want that of the last configuration", got)
				}
				a.finish()
				poll.Until(t, "the other proxy has its turn", func() bool { return len(rivals) > 0 })
				l.must((<-rivals).Release(t.Context()))
			}
			wantAll(calls, 200)
			l.awaitWaiters(0)
		})
	}
}

// queueForPool sends n requests for /0, /1 and so on, which wait in that order.
func (l *lab) queueForPool(n int) (calls []*call) {
	l.t.Helper()
	for i := range n {
		calls = append(calls, l.post(fmt.Sprint("/", i), "prompt"))
		l.awaitWaiters(i + 1)
	}
	return calls
}

func TestWaitersKeepTheirOrderAtABackEndThatAReloadAdds(t *testing.T) {
	for _, change := range []string{"add", "replace"} {
		t.Run(change, func(t *testing.T) {
			l := newLab(t, "")
			l.loadPool("", "", l.backend)
			_, finish := l.hold("/")
			calls := l.queueForPool(5)

			// Another client has the new back end, until a login has let the waiters start over in reverse order.
			added := l.addBackend()
			upstreams := map[string]string{"add": l.backend + " " + added, "replace": added}[change]
			l.load(fmt.Sprintf(`lock /repair gpu/%s;handle /repair {;reverse_proxy %s;}
				handle {;forward_auth %[2]s {;uri /login;};lock gpu {;per_upstream;};reverse_proxy %s {;lb_policy lock;};}`,
				added, l.backend, upstreams))
			logins := make(map[string]*arrival)
			for range calls {
				login := l.next("/login")
				logins[login.Header.Get("X-Forwarded-Uri")] = login
			}
			_, endRepair := l.hold("/repair")
			pool := poolOf(strings.Fields(upstreams)...)
			for i := range calls {
				logins[fmt.Sprint("/", len(calls)-1-i)].finish()
				l.awaitKey(pool, 0, i+1)
			}

			endRepair()
			for i := range calls {
				l.wantUnderLock(l.next(fmt.Sprint("/", i)), added).finish()
			}
			wantAll(calls, 200)
			finish()
			l.awaitWaiters(0)
		})
	}
}

func TestSlowLoginAfterAReloadBlocksNoBackEndAndCostsNoRank(t *testing.T) {
	l := newLab(t, "")
	l.loadPool("", "", l.backend)
	_, finish := l.hold("/")
	calls := l.queueForPool(3)
	l.load(fmt.Sprintf("forward_auth /0 %s {;uri /login;};lock gpu {;per_upstream;};reverse_proxy %[1]s {;lb_policy lock;}", l.backend))
	login := l.next("/login")

	finish()
	passing := l.wantUnderLock(l.next("/1"), l.backend)
	l.awaitWaiters(1)
	login.finish()
	l.awaitWaiters(2)
	passing.finish()
	l.wantUnderLock(l.next("/0"), l.backend).finish()
	l.wantUnderLock(l.next("/2"), l.backend).finish()
	wantAll(calls, 200)
}

func TestWaiterWhoseBackEndHasDiedKeepsItsTurn(t *testing.T) {
	l := newLab(t, "")
	dead := ports.Free(t)
	calls, finish := l.queueBehindADeadBackEnd(dead, "", 4)
	finish()
	for i := range calls {
		a := l.wantUnderLock(l.next(fmt.Sprint("/", i)), l.backend)
		l.awaitAnswersToOffers(dead, l.backend)
		a.finish()
	}
	wantAll(calls, 200)
}

func TestRequestThatGotAnothersGrantIsCancelledWithThatLock(t *testing.T) {
	effort.SkipIfQuick(t)
	l := newLab(t, "")
	calls, finish := l.queueBehindADeadBackEnd(ports.Free(t), shortLease, 2)
	finish()
	for i, c := range calls {
		l.next(fmt.Sprint("/", i))
		lock, _, _ := l.node().Lock("gpu/" + l.backend)
		_, err := l.node().ForceRelease("gpu/"+l.backend, lock.Token)
		l.must(err)
		c.want(503)
	}
}

// queueBehindADeadBackEnd makes n requests wait for two busy back ends. One of those turns out to be dead at
// the turn of the first request. finish frees the other.
func (l *lab) queueBehindADeadBackEnd(dead, lockOptions string, n int) (calls []*call, finish func()) {
	l.t.Helper()
	l.load(fmt.Sprintf(`lock /repair gpu/%s;handle /repair {;reverse_proxy %s;}
		handle {;lock gpu {;per_upstream;%s;};reverse_proxy %[2]s %[1]s {;lb_policy lock;};}`, dead, l.backend, lockOptions))
	_, endRepair := l.hold("/repair")
	_, finish = l.hold("/")
	calls = l.queueForPool(n)

	endRepair()
	poll.Until(l.t, "the first request has failed to connect, and waits again", func() bool {
		const repairAndAttempt = 2
		return l.node().Stats().Released == repairAndAttempt && l.node().Stats().Waiting == n
	})
	l.awaitAnswersToOffers(dead, l.backend)
	return calls, finish
}

func poolOf(upstreams ...string) string {
	var keys []string
	for _, upstream := range upstreams {
		keys = append(keys, "gpu/"+upstream)
	}
	return wire.PoolName(wire.MembersOf(keys, 0))
}

// awaitAnswersToOffers waits until no offer is open. The server offers a dead back end too, because its key is
// free, and the grants of several open offers follow the order of the answers.
func (l *lab) awaitAnswersToOffers(upstreams ...string) {
	l.t.Helper()
	poll.Until(l.t, "all waiters have answered their offers", func() bool {
		_, queue, _ := l.node().Lock(poolOf(upstreams...))
		return !slices.ContainsFunc(queue, func(w replication.Waiter) bool { return w.Away })
	})
}

func TestLostLockCancelsARequestThatHasWaitedThroughAReload(t *testing.T) {
	effort.SkipIfQuick(t)
	l := newLab(t, "")
	l.loadPool(shortLease, "", l.backend)
	_, finish := l.hold("/")
	c := l.get("/")
	l.awaitWaiters(1)
	l.loadPool(shortLease, "", l.backend)
	finish()
	l.next("/")

	lock, _, _ := l.node().Lock("gpu/" + l.backend)
	_, err := l.node().ForceRelease("gpu/"+l.backend, lock.Token)
	l.must(err)
	c.want(503)
}

func TestSickBackEndStaysOutThroughReloads(t *testing.T) {
	l := newLab(t, "")
	var checks atomic.Int32
	var reloaded atomic.Bool
	sick := l.backendsWith(1, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/health" && reloaded.Load() {
			<-t.Context().Done() // The new configuration gets no verdict.
		}
		checks.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	})[0]
	well := l.backendsWith(1, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" {
			l.serveBackend(w, r)
		}
	})[0]
	const checking = "health_uri /health;health_timeout 1m;health_interval 50ms"
	l.loadPool("", checking, sick, well)
	poll.Until(t, "Caddy knows that the back end is sick", func() bool { return checks.Load() > 2 })
	_, finish := l.hold("/")
	calls := []*call{l.post("/", "prompt")}
	l.awaitWaiters(1)

	reloaded.Store(true)
	for range 2 {
		l.loadPool("", checking, sick, well)
		calls = append(calls, l.post("/", "prompt"))
		l.awaitWaiters(len(calls))
	}
	finish()
	for range calls {
		l.wantUnderLock(l.next("/"), well).finish()
	}
	wantAll(calls, 200)
}

// listedUpstreams is a source of dynamic upstreams, which returns the addresses in dynamicList.
type listedUpstreams struct{}

var dynamicList atomic.Value

func init() { caddy.RegisterModule(listedUpstreams{}) }

func (listedUpstreams) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "http.reverse_proxy.upstreams.listed", New: func() caddy.Module { return new(listedUpstreams) }}
}

func (listedUpstreams) UnmarshalCaddyfile(*caddyfile.Dispenser) error { return nil }

func (listedUpstreams) GetUpstreams(*http.Request) (pool []*reverseproxy.Upstream, _ error) {
	for addr := range strings.FieldsSeq(dynamicList.Load().(string)) {
		pool = append(pool, &reverseproxy.Upstream{Dial: addr})
	}
	return pool, nil
}

func TestWaiterGoesToADynamicBackEndThatExistsAtItsTurn(t *testing.T) {
	l := newLab(t, "")
	dynamicList.Store(l.backend)
	l.loadPool("", "dynamic listed")
	_, finish := l.hold("/")
	c := l.post("/", "prompt")
	l.awaitWaiters(1)

	replacement := l.addBackend()
	dynamicList.Store(replacement)
	finish()
	l.wantUnderLock(l.next("/"), replacement).finish()
	c.want(200)
}

func TestWaiterKeepsItsTurnWhenADynamicBackEndLeavesTheList(t *testing.T) {
	l, server := newLab(t, ""), ports.Free(t)
	l.serveRemote(server, nil, replication.DefaultOptions())
	rival, err := client.New([]string{server}, client.WithIndependentCallers())
	l.must(err)
	defer rival.Close(context.Background())
	leaving := l.addBackend()
	lastJob, err := rival.Acquire(t.Context(), "gpu/"+leaving)
	l.must(err)

	dynamicList.Store(l.backend + " " + leaving)
	l.loadPool("servers "+server, "dynamic listed")
	_, finish := l.hold("/")
	c := l.post("/", "prompt")
	l.awaitWaiters(1)
	rivals := make(chan *client.Lock, 2)
	for range 2 {
		go func() {
			lock, _ := rival.AcquireAny(t.Context(), []string{"gpu/" + l.backend, "gpu/" + leaving})
			rivals <- lock
		}()
	}
	l.awaitWaiters(3)

	dynamicList.Store(l.backend)
	l.awaitAnswersToOffers(l.backend, leaving) // An answer that is under way may have the old list.
	l.must(lastJob.Release(t.Context()))
	l.awaitAnswersToOffers(l.backend, leaving) // While the waiter has an offer, the next free back end goes to a rival.
	finish()
	l.wantUnderLock(l.next("/"), l.backend).finish()
	c.want(200)
	poll.Until(t, "the later waiters have their turns", func() bool { return len(rivals) == 2 })
}

func TestWaiterWhoseBackEndHasDiedKeepsItsTurnBeforeThoseOfAnotherRoute(t *testing.T) {
	l, dead := newLab(t, ""), ports.Free(t)
	l.load(fmt.Sprintf(`handle /repair {;lock gpu/%s;reverse_proxy %s;}
		handle {;lock gpu {;per_upstream;};reverse_proxy /0 %[1]s %[2]s {;lb_policy lock;};reverse_proxy %[1]s %[2]s {;lb_policy lock;};}`,
		dead, l.backend))
	_, endRepair := l.hold("/repair")
	_, finish := l.hold("/")
	calls := l.queueForPool(4)

	endRepair()
	l.awaitEvent("upstream-unreachable")
	l.awaitWaiters(4)
	l.awaitAnswersToOffers(dead, l.backend)
	finish()
	for i := range calls {
		a := l.wantUnderLock(l.next(fmt.Sprint("/", i)), l.backend)
		l.awaitAnswersToOffers(dead, l.backend)
		a.finish()
	}
	wantAll(calls, 200)
}

func TestWaitersOfTwoRoutesKeepTheirOrderThroughARestart(t *testing.T) {
	l, addr := newLab(t, ""), ports.Free(t)
	l.load(fmt.Sprintf(`handle /repair {;lock gpu/%s;reverse_proxy %s;}
		handle /try {;lock gpu {;per_upstream;wait try;};reverse_proxy %[1]s {;lb_policy lock;};}
		handle {;lock gpu {;per_upstream;};reverse_proxy /0 %[1]s {;lb_policy lock;};reverse_proxy %[1]s {;lb_policy lock;};}`,
		addr, l.backend))
	l.get("/try").want(503)
	_, endRepair := l.hold("/repair")
	var calls []*call
	for i := range 3 {
		calls = append(calls, l.post(fmt.Sprint("/", i), "prompt"))
		l.awaitMetric("waiting", float64(i+1))
	}

	l.serveAt(addr, l.serveBackend) // The waiter that starts the probe is the last to see its result.
	l.awaitWaiters(len(calls))
	endRepair()
	for i := range calls {
		l.wantUnderLock(l.next(fmt.Sprint("/", i)), addr).finish()
	}
	wantAll(calls, 200)
}
