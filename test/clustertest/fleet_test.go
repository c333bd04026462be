package clustertest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// fleet is a set of proxies that share limits in front of one back end.
type fleet struct {
	t       *testing.T
	backEnd *backEnd
	cluster *Cluster
	proxies []*Node
	// sites has the HTTP address of each proxy.
	sites map[*Node]string
	// clients speak HTTP/1.1 and HTTP/2.
	clients [2]*http.Client
}

const fleetLimit = 2

// fleetSite is a format for the address, the servers line, the limit and the back end. The key "queue"
// is for requests that the test steers, and "busy" for a steady load. Short leases are for the slots
// that a killed proxy takes with it. Idle connections to the back end would look like leaks.
const fleetSite = `
(limited) {
	lock {args[0]} {args[1]} {
		%[2]s
		limit %[3]d
		wait 1m
		lease {args[2]}
	}
}
http://%[1]s {
	bind 127.0.0.1
	@doomed path /queue/doomed
	@queue {
		path /queue/*
		not path /queue/doomed
	}
	import limited @doomed queue 3s
	import limited @queue queue 1m
	import limited /busy/* busy 3s
	reverse_proxy %[4]s {
		transport http {
			keepalive off
		}
	}
}
`

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, backEnd: startBackEnd(t), sites: make(map[*Node]string)}
	for i := range f.clients {
		protocols := new(http.Protocols)
		protocols.SetHTTP1(i == 0)
		protocols.SetUnencryptedHTTP2(i == 1)
		f.clients[i] = &http.Client{Transport: &http.Transport{Protocols: protocols}, Timeout: Timeout}
		t.Cleanup(f.clients[i].CloseIdleConnections)
	}
	return f
}

// withSite adds a site to the Caddyfile of a proxy.
func (f *fleet) withSite(n *Node, base string, servers []string) string {
	if f.sites[n] == "" {
		f.sites[n], f.proxies = ports.Free(f.t), append(f.proxies, n)
	}
	line := ""
	if servers != nil {
		line = "servers " + strings.Join(servers, " ")
	}
	base = strings.Replace(base, "{\n", "{\nservers {\nprotocols h1 h2c\n}\n", 1)
	return base + fmt.Sprintf(fleetSite, f.sites[n], line, fleetLimit, f.backEnd.addr)
}

// startFleet starts three proxies. They are either the nodes of the cluster, or its clients.
func startFleet(t *testing.T, areNodes bool, mode string) *fleet {
	f := newFleet(t)
	config := Config{Options: "failback_delay 1h\nreplication " + mode}
	if areNodes {
		config.Configure = func(n *Node, base string) string { return f.withSite(n, base, nil) }
	}
	f.cluster = New(t, config)
	for len(f.proxies) < defaultSize {
		n := newNode(t, fmt.Sprint("proxy ", len(f.proxies)))
		n.Write(f.withSite(n, fmt.Sprintf("{\nadmin %s\npersist_config off\n}\n", n.Admin()), f.cluster.Addrs()))
		n.Start()
	}
	for _, n := range f.cluster.Nodes {
		n.Start()
	}
	f.cluster.AwaitReplication(mode)
	f.awaitServing(f.proxies...)
	return f
}

// get returns the status of a request through a proxy. The number selects the version of HTTP.
func (f *fleet) get(ctx context.Context, proxy *Node, number int, path string) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+f.sites[proxy]+path, nil)
	if err != nil {
		return 0, err
	}
	response, err := f.clients[number%2].Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.ProtoMajor != 1+number%2 {
		f.t.Errorf("got %s, want HTTP/%d", response.Proto, 1+number%2)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, err
}

func (f *fleet) wantOK(proxy *Node, number int, path string) error {
	if status, err := f.get(f.t.Context(), proxy, number, path); err != nil || status != http.StatusOK {
		return fmt.Errorf("%s through %s: got the status %d and the error %v, want 200", path, proxy.Addr, status, err)
	}
	return nil
}

func (f *fleet) awaitServing(proxies ...*Node) {
	f.t.Helper()
	for _, proxy := range proxies {
		poll.UntilNil(f.t, func() error { return f.wantOK(proxy, 0, "/busy/") })
	}
}

// keepBusy sends requests through all proxies until stop is called. A proxy may be down or close a
// connection, but it must not refuse a request.
func (f *fleet) keepBusy() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var callers sync.WaitGroup
	for i := range 2 * len(f.proxies) {
		callers.Go(func() {
			for ctx.Err() == nil {
				// Not ctx, because the back end would work on after its caller has left.
				if status, err := f.get(f.t.Context(), f.proxies[i/2], i, "/busy/"); err != nil {
					time.Sleep(20 * time.Millisecond)
				} else if status != http.StatusOK {
					f.t.Errorf("a request through %s got the status %d", f.proxies[i/2].Addr, status)
					return
				}
			}
		})
	}
	f.t.Cleanup(callers.Wait)
	return func() {
		cancel()
		callers.Wait()
	}
}

// awaitKey waits until a key has so many holders and waiters, and all waiters are connected.
func awaitKey(t *testing.T, active func() *Node, key string, holders, waiters int) {
	t.Helper()
	poll.UntilNil(t, func() error {
		answer, err := active().AdminRequest(Timeout, http.MethodGet, "/lock/keys/"+key, "")
		if err != nil && !strings.Contains(answer, "not held and has no waiters") {
			return err
		}
		var got adminapi.Detail
		if err := json.Unmarshal([]byte(answer), &got); err != nil {
			return err
		}
		isAway := func(w adminapi.Waiter) bool { return w.Away }
		if got.Holders != holders || got.Waiters != waiters || slices.ContainsFunc(got.Queue, isAway) {
			return fmt.Errorf("got %s, want %d holders and %d connected waiters", answer, holders, waiters)
		}
		return nil
	})
}

// queueDuring fills the slots and queues requests behind them, through the proxies in turn and with
// both versions of HTTP. After the event, all must succeed in the order of their arrival.
func (f *fleet) queueDuring(proxies []*Node, active func() *Node, event func()) {
	f.t.Helper()
	var requests sync.WaitGroup
	f.t.Cleanup(requests.Wait)
	var running []*visit
	count := fleetLimit + 2*len(proxies)
	for i := range count {
		requests.Go(func() {
			if err := f.wantOK(proxies[i%len(proxies)], i/len(proxies), fmt.Sprint("/queue/", i)); err != nil {
				f.t.Error(err)
			}
		})
		if i < fleetLimit {
			running = append(running, f.backEnd.await(fmt.Sprint(i)))
		} else {
			awaitKey(f.t, active, "queue", fleetLimit, i+1-fleetLimit)
		}
	}
	event()
	awaitKey(f.t, active, "queue", fleetLimit, count-fleetLimit)
	for i := range count {
		close(running[i].end)
		if next := i + fleetLimit; next < count {
			running = append(running, f.backEnd.await(fmt.Sprint(next)))
			if running[next].token <= running[next-1].token {
				f.t.Errorf("request %d has the token %d, want more than %d", next, running[next].token, running[next-1].token)
			}
		}
	}
	requests.Wait()
	awaitKey(f.t, active, "queue", 0, 0)
}

func (f *fleet) without(n *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(f.proxies), func(proxy *Node) bool { return proxy == n })
}

func (f *fleet) restart(n *Node) {
	n.Start()
	f.cluster.AwaitInSync()
	f.awaitServing(f.proxies...)
}

// killProxy kills a proxy that holds a slot, which must return with its lease.
func (f *fleet) killProxy() {
	doomed := f.without(f.cluster.Active())[0]
	var request sync.WaitGroup
	request.Go(func() { _, _ = f.get(f.t.Context(), doomed, 0, "/queue/doomed") })
	f.backEnd.await("doomed")
	doomed.Kill()
	request.Wait()
	f.queueDuring(f.without(doomed), f.cluster.Active, func() {})
	f.restart(doomed)
}

// failOver kills the active node.
func (f *fleet) failOver() {
	active := f.cluster.Active()
	f.queueDuring(f.without(active), f.cluster.Active, active.Kill)
	f.restart(active)
}

// stopProxy stops a proxy under its running and waiting requests. If the proxies are nodes, that is the
// active one.
func (f *fleet) stopProxy() {
	proxy, active := f.cluster.Active(), f.cluster.Active
	if !slices.Contains(f.proxies, proxy) {
		proxy = f.proxies[0]
	}
	f.queueDuring(f.proxies, func() *Node { return active() }, func() {
		proxy.Signal(syscall.SIGTERM)
		proxy.awaitLogged("servers shutting down")
		active = (&Cluster{tb: f.t, Nodes: f.cluster.Others(proxy)}).Active
	})
	proxy.AwaitExit()
	f.restart(proxy)
}

// awaitLogged waits for a text in the log since the latest signal to stop.
func (n *Node) awaitLogged(text string) {
	n.tb.Helper()
	poll.UntilNil(n.tb, func() error {
		log := n.Log()
		if signalled := strings.LastIndex(log, "SIGTERM"); signalled < 0 || !strings.Contains(log[signalled:], text) {
			return fmt.Errorf("%s has not logged %q", n.Addr, text)
		}
		return nil
	})
}

// load makes a node load a Caddyfile, even if it has not changed.
func (n *Node) load(config string) {
	n.tb.Helper()
	if _, err := n.AdminRequest(Timeout, http.MethodPost, "/load", config); err != nil {
		n.tb.Fatal(err)
	}
}

func (f *fleet) reloadAll() {
	for _, proxy := range f.proxies {
		proxy.load(readFile(f.t, proxy.Path("Caddyfile")))
	}
}

// removeSites checks that the processes keep nothing of the directive once it is gone.
func (f *fleet) removeSites() {
	for _, proxy := range f.proxies {
		base, _, _ := strings.Cut(readFile(f.t, proxy.Path("Caddyfile")), "(limited)")
		proxy.load(base)
	}
	f.cluster.AwaitIdle()
}

func TestProcessFleetKeepsItsLimitAndOrder(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for _, name := range effort.Of([]string{"nodes/sync"}, []string{"nodes/sync", "nodes/quorum", "servers/sync", "servers/quorum"}) {
		t.Run(name, func(t *testing.T) {
			kind, mode, _ := strings.Cut(name, "/")
			f := startFleet(t, kind == "nodes", mode)
			stop := f.keepBusy()
			f.queueDuring(f.proxies, f.cluster.Active, f.reloadAll)
			f.failOver()
			if effort.Of(false, true) { // These wait for leases, and for Caddy to drain.
				f.killProxy()
				f.stopProxy()
			}
			poll.UntilNil(t, func() error {
				if got := f.backEnd.highestOf("busy"); got < fleetLimit {
					return fmt.Errorf("at most %d requests for busy ran at once, want %d", got, fleetLimit)
				}
				return nil
			})
			stop()
			for _, key := range []string{"queue", "busy"} {
				if got := f.backEnd.highestOf(key); got != fleetLimit {
					t.Errorf("at most %d requests for %s ran at once, want %d", got, key, fleetLimit)
				}
				awaitKey(t, f.cluster.Active, key, 0, 0)
			}
			f.removeSites()
		})
	}
}

func TestProcessSingleNodeServesItsRequestsToTheEnd(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	f, n := newFleet(t), newNode(t, "proxy")
	base := fmt.Sprintf("{\nadmin %s\npersist_config off\nlock {\nshutdown_timeout 2m\n}\n}\n", n.Admin())
	n.Write(f.withSite(n, base, nil))
	for _, exits := range []bool{false, true} {
		n.Start()
		f.awaitServing(n)
		awaitKey(t, func() *Node { return n }, "queue", 0, 0)
		var requests sync.WaitGroup
		t.Cleanup(requests.Wait)
		var running []*visit
		for i := range fleetLimit {
			requests.Go(func() {
				if err := f.wantOK(n, 0, fmt.Sprint("/queue/", i)); err != nil {
					t.Error(err)
				}
			})
			running = append(running, f.backEnd.await(fmt.Sprint(i)))
		}
		waiter := make(chan int, 1)
		requests.Go(func() {
			status, _ := f.get(t.Context(), n, 0, "/queue/waiter")
			waiter <- status
		})
		awaitKey(t, func() *Node { return n }, "queue", fleetLimit, 1)
		if exits {
			n.Signal(syscall.SIGTERM)
			if status := <-waiter; status != http.StatusServiceUnavailable {
				t.Errorf("the waiter got %d at the exit, want 503", status)
			}
		} else {
			n.load(fmt.Sprintf("{\nadmin %s\npersist_config off\n}\n", n.Admin()))
		}
		for _, v := range running {
			close(v.end)
		}
		if !exits {
			if status := <-waiter; status != http.StatusServiceUnavailable {
				t.Errorf("the waiter got %d after a reload removed its site, want 503", status)
			}
			requests.Wait()
			AwaitNoLeaks(t, n.CheckLeaks)
			n.Kill()
		}
		requests.Wait()
	}
	n.AwaitExit()
	n.Start()
	awaitKey(t, func() *Node { return n }, "queue", 0, 0)
	if strings.Contains(n.Log(), "no-listener") {
		t.Error("the node warned that it serves no locks")
	}
}

func TestProcessNodeWithoutAJournalStopsUnderAnEndlessRequest(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	f, n := startSingleProxy(t, "lock {\njournal off\nshutdown_timeout 1s\n}")
	var request sync.WaitGroup
	t.Cleanup(request.Wait)
	request.Go(func() {
		if status, err := f.get(t.Context(), n, 0, "/queue/doomed"); status != http.StatusServiceUnavailable {
			t.Errorf("got %d and %v, want 503 at the end of the lease", status, err)
		}
	})
	f.backEnd.await("doomed")
	n.Signal(syscall.SIGTERM)
	request.Wait()
	if effort.Of(false, true) { // The client retries its release for 5 seconds.
		n.AwaitExit()
	}
}
