package requestlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/testnode"
	"github.com/caddylock/caddylock/test/watchdog"
)

// fleet is two proxy processes that share a node and a pool of back ends, in virtual time. The limiters, the
// clients and the node are real. The fleet plays reverse_proxy and the back ends, so it opens no socket.
type fleet struct {
	fleetOptions
	t     *testing.T
	node  *replication.Node
	began time.Time
	ended sync.WaitGroup
	// onWork is called under mu when a job reaches a back end. It may be nil.
	onWork func(*job)

	// mu guards the fields below, and the state of the jobs.
	mu        sync.Mutex
	configs   [2]*config
	listed    []string
	listedAt  time.Time
	downUntil map[string]time.Time
	conns     []net.Conn
	cutUntil  time.Time
	jobs      []*job
}

type fleetOptions struct {
	limit, maxQueue int
	wait            time.Duration
	// dynamic makes the requests look up their back ends.
	dynamic bool
	// notes gives each job its own note, which ends with the number of its visit.
	notes bool
}

// config is the configuration of one process. Routes 0 and 1 follow one directive, and route 2 another.
type config struct {
	routes []*Proxy
	stop   func()
}

// job is one request.
type job struct {
	process, route int
	// work is how long each attempt takes at a back end, and failures is how many of them fail.
	work     time.Duration
	failures int
	// login is how long the job takes to start over. lookup is how long it takes to look for dynamic back ends again.
	login, lookup time.Duration
	// body is too large to wait, unless it is empty.
	body string

	fleet *fleet
	id    int
	leave func()
	// queued is when the job arrived or last failed. away is the time that its logins have taken since.
	queued time.Time
	away   time.Duration
	// waiting is false during a login. backEnd is empty unless the job is working.
	waiting         bool
	backEnd         string
	failedAt        []string
	visits, lookups int
	// outcome is the label that the metrics give the request. It is set when the request ends.
	outcome string
	ended   time.Time
	// story has the back end and the time of each attempt, and of a refusal.
	story []string
}

// jobKey is the context key of a request's job.
type jobKey struct{}

// fleetHandler passes a request to the current configuration of its job's process.
type fleetHandler struct{}

func init() { caddy.RegisterModule(fleetHandler{}) }

func (fleetHandler) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "http.handlers.fleet", New: func() caddy.Module { return new(fleetHandler) }}
}

func (fleetHandler) ServeHTTP(w http.ResponseWriter, r *http.Request, _ caddyhttp.Handler) error {
	return serveArrival(w, r, r.Context().Value(jobKey{}).(*job))
}

// startCaddy loads two servers without listeners. Each is the other's successor, so requests can start over
// without a reload of Caddy itself, which cannot run in virtual time.
func startCaddy(t *testing.T) {
	const server = `{"routes": [{"handle": [{"handler": "fleet"}]}]}`
	must(t, caddy.Load([]byte(`{
		"admin": {"disabled": true, "config": {"persist": false}},
		"logging": {"logs": {"default": {"writer": {"output": "discard"}}}},
		"apps": {"tls": {"disable_storage_clean": true}, "http": {"servers": {"a": `+server+`, "b": `+server+`}}}
	}`), true))
	t.Cleanup(func() { must(t, caddy.Stop()) })
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// runFleet runs test in virtual time, and then checks that nothing stays held. Call startCaddy first.
func runFleet(t *testing.T, o fleetOptions, backEnds string, test func(*fleet)) {
	synctest.Test(t, func(t *testing.T) {
		watchdog.Watch(t)
		f := &fleet{fleetOptions: o, t: t, node: testnode.Start(t, nil), began: time.Now(), downUntil: make(map[string]time.Time)}
		f.listed = strings.Fields(backEnds)
		for process := range f.configs {
			f.reload(process)
			f.connect(f.configs[process].routes[0].limiter)
			defer func() { f.configs[process].stop() }()
		}

		test(f)
		f.ended.Wait()
		f.wantNothingHeld()
	})
}

func (f *fleet) wantNothingHeld() {
	if !f.cutUntil.IsZero() {
		time.Sleep(2 * testLease) // A release may have been lost. The client would renew a lock that has leaked.
	}
	synctest.Wait()

	locks, _, err := f.node.Locks(f.t.Context(), replication.Listing{Limit: 10})
	must(f.t, err)
	if waiters := f.node.Stats().Waiting; len(locks) > 0 || waiters > 0 {
		f.t.Errorf("the node still has %d waiters and the locks %+v", waiters, locks)
	}
	eachUsage(func(u *usage) {
		if u.holds.Len() > 0 || len(u.lines) > 0 {
			f.t.Errorf("a process still has %d holds and %d lines", u.holds.Len(), len(u.lines))
		}
	})
}

func (f *fleet) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fleet) logf(format string, args ...any) {
	f.t.Logf("%v: %s", time.Since(f.began), fmt.Sprintf(format, args...))
}

func (f *fleet) connect(l *Limiter) {
	c, err := l.Servers.newClient(f.dial, clientLog{})
	must(f.t, err)
	useClient(l, c)
}

func (f *fleet) dial(context.Context, string, string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Now().Before(f.cutUntil) {
		return nil, errors.New("the node is cut off")
	}
	conn := f.node.Connect(replication.Caller{})
	f.conns = append(f.conns, conn)
	return conn, nil
}

// cutOff keeps both processes from the node for a while.
func (f *fleet) cutOff(length time.Duration) {
	f.logf("the node is cut off for %v", length)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cutUntil = time.Now().Add(length)
	for _, conn := range f.conns {
		conn.Close()
	}
	f.conns = nil
}

// reload gives a process a new configuration, and then stops its old one, as Caddy does.
func (f *fleet) reload(process int) {
	f.logf("process %d loads %v", process, f.listed)
	ctx, cancel := context.WithCancel(context.Background())
	key, err := requestkey.Parse("gpu", requestkey.Hashing{})
	must(f.t, err)

	var note *requestkey.Note
	if f.notes {
		note, err = requestkey.ParseNote("job {job}, visit {visit}")
		must(f.t, err)
	}

	next := new(config)
	var limiters []*Limiter
	for _, routes := range []int{2, 1} {
		l, err := New(caddy.Context{Context: ctx}, Settings{
			Key: key, Note: note, PerUpstream: true, Limit: cmp.Or(f.limit, 1), Wait: cmp.Or(f.wait, time.Minute), MaxQueue: f.maxQueue,
			Lease: testLease, Linger: time.Hour, MaxRequests: 1000, Servers: Servers{Addrs: fmt.Sprint("127.0.0.1:", process+1)},
		})
		must(f.t, err)
		limiters = append(limiters, l)
		for range routes {
			next.routes = append(next.routes, f.newRoute(ctx))
		}
	}
	next.stop = func() {
		cancel()
		for _, l := range limiters {
			l.Close()
		}
	}

	old := f.configs[process]
	f.locked(func() { f.configs[process] = next })
	if old != nil {
		old.stop()
	}
}

func (f *fleet) newRoute(ctx context.Context) *Proxy {
	handler := &reverseproxy.Handler{
		Upstreams:     upstreamsAt(f.listed),
		LoadBalancing: &reverseproxy.LoadBalancing{Retries: 10},
		// With a fail_duration, the judge ejects nothing, so the test alone decides what is down.
		HealthChecks: &reverseproxy.HealthChecks{Passive: &reverseproxy.PassiveHealthChecks{FailDuration: 1}},
	}
	if f.dynamic {
		handler.DynamicUpstreams = f
	}
	p, err := NewProxy(caddy.Context{Context: ctx}, handler)
	must(f.t, err)
	return p
}

func upstreamsAt(addrs []string) (pool reverseproxy.UpstreamPool) {
	for _, addr := range addrs {
		pool = append(pool, &reverseproxy.Upstream{Dial: addr, Host: new(reverseproxy.Host)})
	}
	return pool
}

// GetUpstreams implements [reverseproxy.UpstreamSource].
func (f *fleet) GetUpstreams(r *http.Request) ([]*reverseproxy.Upstream, error) {
	j := r.Context().Value(jobKey{}).(*job)
	f.mu.Lock()
	j.lookups++
	found := upstreamsAt(f.listed)
	f.mu.Unlock()

	time.Sleep(j.lookup)
	return found, nil
}

// list replaces the back ends. That takes a reload unless they are dynamic.
func (f *fleet) list(backEnds string) {
	f.logf("the back ends are %s", backEnds)
	f.locked(func() { f.listed, f.listedAt = strings.Fields(backEnds), time.Now() })
	if !f.dynamic {
		f.reload(0)
		f.reload(1)
	}
}

// takeDown makes a back end unhealthy on all routes for a while.
func (f *fleet) takeDown(addr string, length time.Duration) {
	f.logf("%s is down for %v", addr, length)
	f.locked(func() { f.downUntil[addr] = time.Now().Add(length) })
	for _, c := range f.configs {
		for _, p := range c.routes {
			suspend(p, addr, length)
		}
	}
}

func suspend(p *Proxy, addr string, length time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.judge.Suspend(time.Now(), addr, length)
}

// send starts a job, and returns when it works or waits.
func (f *fleet) send(j job) *job {
	app, err := caddy.ActiveContext().App("http")
	must(f.t, err)
	ctx, leave := context.WithCancel(context.WithValue(f.t.Context(), jobKey{}, &j))
	j.fleet, j.id, j.leave, j.queued = f, len(f.jobs), leave, time.Now()
	f.locked(func() { f.jobs = append(f.jobs, &j) })
	f.logf("job %d arrives at process %d, route %d", j.id, j.process, j.route)

	f.ended.Go(func() {
		r := httptest.NewRequestWithContext(ctx, "POST", "/", strings.NewReader(j.body))
		app.(*caddyhttp.App).Servers["a"].ServeHTTP(httptest.NewRecorder(), r)
	})
	synctest.Wait()
	return &j
}

// ServeHTTP serves one visit of the job.
func (j *job) ServeHTTP(w http.ResponseWriter, r *http.Request) error {
	f := j.fleet
	var p *Proxy
	f.locked(func() { p = f.configs[j.process].routes[j.route] })
	j.visits++
	if j.visits > 1 && j.login > 0 {
		f.logf("job %d logs in for %v", j.id, j.login)
		f.locked(func() { j.waiting, j.away = false, j.away+j.login })
		time.Sleep(j.login)
	}

	replacerOf(r).Set("job", j.id)
	replacerOf(r).Set("visit", j.visits)
	err := p.limiter.ServeHTTP(w, r, caddyhttp.HandlerFunc(func(w http.ResponseWriter, r *http.Request) error {
		j.proxy(p, w, r.Clone(r.Context()))
		return nil
	}))
	if errors.Is(err, errReloaded) {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	j.waiting, j.outcome, j.ended = false, outcomeGranted, time.Now()
	if err != nil {
		j.outcome = causeOf(err).name
		j.record(j.outcome)
	}
	return err
}

// proxy makes the job's attempts, as reverse_proxy does.
func (j *job) proxy(p *Proxy, w http.ResponseWriter, r *http.Request) {
	f := j.fleet
	for {
		pool := p.handler.Upstreams
		f.locked(func() {
			j.waiting = true
			if f.dynamic {
				pool = upstreamsAt(f.listed)
			}
		})
		addr := p.Select(pool, r, w).Dial
		if addr == noUpstream().Dial {
			return
		}

		if f.notes {
			j.wantOwnNote(visitOf(r).upstreamHold().lock)
		}
		attemptOf(r).connected.Store(true)
		j.workAt(addr)
		if len(j.failedAt) == j.failures {
			f.logf("job %d is done", j.id)
			return
		}
		f.logf("job %d fails", j.id)
		f.locked(func() { j.failedAt, j.queued, j.away = append(j.failedAt, addr), time.Now(), 0 })
	}
}

func (j *job) workAt(addr string) {
	f := j.fleet
	f.locked(func() {
		j.waiting, j.backEnd = false, addr
		j.record(addr)
		if f.onWork != nil {
			f.onWork(j)
		}
	})
	time.Sleep(j.work)
	f.locked(func() { j.backEnd = "" })
}

func (j *job) record(event string) {
	j.fleet.logf("job %d gets %s", j.id, event)
	j.story = append(j.story, fmt.Sprint(event, " at ", time.Since(j.fleet.began)))
}

// isUp reports whether a back end is listed and healthy. The caller holds mu.
func (f *fleet) isUp(addr string) bool {
	return slices.Contains(f.listed, addr) && !time.Now().Before(f.downUntil[addr])
}
