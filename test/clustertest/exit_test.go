package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// globalOptions returns the beginning of a Caddyfile for n, with further options.
func globalOptions(n *Node, options string) string {
	return fmt.Sprintf("{\nadmin %s\npersist_config off\n%s\n}\n", n.Admin(), options)
}

// startSingleProxy starts a proxy that is its own lock server.
func startSingleProxy(t *testing.T, options string) (*fleet, *Node) {
	f, n := newFleet(t), newNode(t, "proxy")
	n.Write(f.withSite(n, globalOptions(n, options), nil))
	n.Start()
	f.awaitServing(n)
	return f, n
}

// begin sends a request for the key "queue" until the back end has it. A broken answer has the status 0.
func (f *fleet) begin(ctx context.Context, proxy *Node, number int, name string) (*visit, <-chan int) {
	answered := make(chan int, 1)
	go func() {
		status, _ := f.get(ctx, proxy, number, "/queue/"+name)
		answered <- status
	}()
	return f.backEnd.await(name), answered
}

// letPass returns after the node at addr has served a new client for some seconds.
func letPass(t *testing.T, addr, seconds string) {
	t.Helper()
	caller := nodetest.Dial(t, addr)
	defer caller.HangUp()
	caller.Acquire(seconds, "clock")
	caller.Send("A 1 0 clock")
	caller.ReceiveGrant("clock")
}

func TestProcessNodeWithoutASuccessorOutlivesItsRequests(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for name, size := range map[string]int{"single": 1, "last of two": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			c := New(t, Config{Size: size, Configure: func(n *Node, base string) string { return f.withSite(n, base, nil) }})
			for _, n := range c.Nodes {
				n.Start()
			}
			c.AwaitInSync()
			n := c.Nodes[0]
			for _, other := range c.Others(n) {
				other.Stop()
			}
			f.awaitServing(n)
			shortLease, first := f.begin(t.Context(), n, 0, "doomed")
			longLease, second := f.begin(t.Context(), n, 0, "long")

			n.Signal(syscall.SIGTERM)
			n.awaitLogged("awaiting-requests")
			letPass(t, n.Addr, "4")
			close(shortLease.end)
			close(longLease.end)
			if a, b := <-first, <-second; a != http.StatusOK || b != http.StatusOK {
				t.Errorf("got %d and %d, want 200 twice", a, b)
			}
			n.AwaitExit()

			for _, n := range c.Nodes {
				n.Start()
			}
			awaitKey(t, c.Active, "queue", 0, 0)
		})
	}
}

func TestProcessAPIWaitersStayUntilTheNodeStops(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	f := newFleet(t)
	n := newSite(t, "handle /k {\nlock_api\n}\nhandle {\nlock queue\nreverse_proxy "+f.backEnd.addr+"\n}")
	f.sites[n] = n.Addr
	c := apiCluster{&Cluster{tb: t}, f.sites}
	n.Start()
	n.awaitStarted()
	work, answered := f.begin(t.Context(), n, 0, "long")

	n.Signal(syscall.SIGTERM)
	n.awaitLogged("awaiting-requests")
	c.expect(n, http.MethodPost, "lease=5m&wait=1m", "", http.StatusOK)
	var waiter sync.WaitGroup
	defer waiter.Wait()
	waiter.Go(func() { c.expect(n, http.MethodPost, "wait=forever", "", http.StatusServiceUnavailable) })
	awaitKey(t, func() *Node { return n }, "k", 1, 1)

	close(work.end)
	<-answered
	n.AwaitExit()
}

// The back end may still work on a request that the exit has cut off.
func TestProcessExitKeepsTheSlotOfARequestBeyondTheGracePeriod(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	f, n := startSingleProxy(t, "grace_period 1500ms")
	_, answered := f.begin(t.Context(), n, 0, "endless")
	n.Stop()
	<-answered
	if !strings.Contains(n.Log(), `grace period initiated","duration":1}`) {
		t.Error("Caddy did not get one second as the rest of its grace period")
	}

	n.Start()
	f.awaitServing(n)
	awaitKey(t, func() *Node { return n }, "queue", 1, 0)
}

func TestProcessExitClosesATunnelAndReleasesItsSlot(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	f, n := startSingleProxy(t, "lock {\nshutdown_timeout 5m\n}")
	node := func() *Node { return n }
	tunnel := nodetest.Dial(t, f.sites[n])
	tunnel.Send("GET /queue/tunnel HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r")
	tunnel.ExpectLines("HTTP/1.1 101")
	awaitKey(t, node, "queue", 1, 0)

	n.Stop()
	n.Start()
	f.awaitServing(n)
	awaitKey(t, node, "queue", 0, 0)
}

// With HTTP/2, Caddy itself does not wait for the request of a closed connection.
func TestProcessProxyOutlivesARequestWhoseCallerHasLeft(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	f, n := newFleet(t), newNode(t, "proxy")
	c := Start(t, Config{Size: 1})
	n.Write(strings.Replace(f.withSite(n, globalOptions(n, ""), c.Addrs()), "wait 1m", "hold_until_answered", 1))
	n.Start()
	f.awaitServing(n)
	ctx, leave := context.WithCancel(t.Context())
	work, answered := f.begin(ctx, n, 1, "abandoned")
	leave()
	<-answered
	f.clients[1].CloseIdleConnections()

	n.Signal(syscall.SIGTERM)
	letPass(t, c.Active().Addr, "3")
	awaitKey(t, c.Active, "queue", 1, 0)
	close(work.end)
	n.AwaitExit()
	awaitKey(t, c.Active, "queue", 0, 0)
}

// newSite returns a process that has not started, with one site at the node's address.
func newSite(t *testing.T, directives string) *Node {
	n := newNode(t, ports.Free(t))
	n.Write(globalOptions(n, "") + fmt.Sprintf("http://%s {\nbind 127.0.0.1\n%s\n}\n", n.Addr, directives))
	return n
}

// awaitStarted waits until the latest process has started all its apps.
func (n *Node) awaitStarted() {
	n.tb.Helper()
	poll.Until(n.tb, "caddy has started", func() bool { return strings.Contains(n.server.Log(), "serving initial configuration") })
}
