// The tests run real clients against fake servers (fake*_test.go) in virtual time. A test starts
// with simulate, injects faults with intercept or the fakeNet, and inspects the recorded requests.

package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/watchdog"
)

// Addresses of the fake nodes.
const (
	nodeA = "a.test:7301"
	nodeB = "b.test:7301"
	nodeC = "c.test:7301"
)

// fixture holds the fake network, the fake cluster and the clients of one test.
type fixture struct {
	t *testing.T
	*fakeNet
	*cluster
	mu      sync.Mutex
	clients []*client.Client
	locks   []*client.Lock
	// allowLeftovers is set by tests that leave locks or waiters at the server on purpose.
	allowLeftovers bool
}

// simulate runs a test in a synctest bubble with a fake node at each address. Afterwards it closes
// the clients, and fails the test if any lock, waiter, connection or goroutine is left.
func simulate(t *testing.T, addrs []string, script func(t *testing.T, fx *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		watchdog.Watch(t)
		net := newFakeNet()
		fx := &fixture{t: t, fakeNet: net, cluster: newCluster(t, net, addrs...)}
		defer fx.tearDown()
		script(t, fx)
	})
}

// tearDown closes everything and checks for leaks.
func (fx *fixture) tearDown() {
	if !fx.allowLeftovers && fx.acceptAll() {
		time.Sleep(30 * time.Second)
	}
	synctest.Wait()
	for _, c := range fx.clients {
		checkLeftovers(fx.t, c)
	}
	fx.closeClients()
	synctest.Wait()
	for _, lock := range fx.locks {
		checkLeftovers(fx.t, lock)
	}
	if left := fx.describeLocks(); left != "" && !fx.allowLeftovers {
		fx.t.Errorf("left behind:\n%s", left)
	}
	fx.checkClosed(fx.t)
	fx.shutDown()
	if fx.t.Failed() {
		fx.locked(fx.history.print)
	}
}

// checkLeftovers runs the leak check of a client or a lock.
func checkLeftovers(t *testing.T, of interface{ Leftovers() []string }) {
	t.Helper()
	for _, left := range of.Leftovers() {
		t.Errorf("left behind: %s", left)
	}
}

// newClient is client.New for tests. It closes and checks the client when the test ends.
func newClient(t *testing.T, addrs []string, opts ...client.Option) (*client.Client, error) {
	watchdog.Watch(t)
	c, err := client.New(addrs, opts...)
	if err == nil {
		t.Cleanup(func() {
			_ = c.Close(context.Background())
			checkLeftovers(t, c)
		})
	}
	return c, err
}

// track registers a lock for the leak check at the end of the test.
func (fx *fixture) track(lock *client.Lock) *client.Lock {
	fx.mu.Lock()
	defer fx.mu.Unlock()
	fx.locks = append(fx.locks, lock)
	return lock
}

// timeout returns a context that ends after d.
func (fx *fixture) timeout(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(fx.t.Context(), d)
	fx.t.Cleanup(cancel)
	return ctx
}

func checkEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (fx *fixture) closeClients() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	fx.mu.Lock()
	clients := fx.clients
	fx.mu.Unlock()
	for _, c := range clients {
		if err := c.Close(ctx); err != nil && !errors.Is(err, client.ErrClosed) && !fx.allowLeftovers {
			fx.t.Errorf("closing a client: %v", err)
		}
	}
}

// client starts a client and waits until its goroutines are blocked.
func (fx *fixture) client(addrs []string, opts ...client.Option) *client.Client {
	fx.t.Helper()
	c, err := newClient(fx.t, addrs, append([]client.Option{client.WithDialer(fx.dial)}, opts...)...)
	if err != nil {
		fx.t.Fatalf("starting a client: %v", err)
	}
	fx.mu.Lock()
	defer fx.mu.Unlock()
	fx.clients = append(fx.clients, c)
	synctest.Wait()
	return c
}

// checkIdle fails the test if the cluster has any holder or waiter.
func (fx *fixture) checkIdle(when string) {
	fx.t.Helper()
	synctest.Wait()
	if left := fx.describeLocks(); left != "" {
		fx.t.Errorf("%s: want no holders or waiters, got\n%s", when, left)
	}
}

// checkWaiters checks the number of waiters for key.
func (fx *fixture) checkWaiters(key string, want int) {
	fx.t.Helper()
	_, got := fx.holder(key)
	checkEqual(fx.t, "waiters", got, want)
}

// acquire acquires key or fails the test.
func (fx *fixture) acquire(c *client.Client, key string, opts ...client.LockOption) *client.Lock {
	fx.t.Helper()
	lock, err := c.Acquire(fx.t.Context(), key, opts...)
	if err != nil {
		fx.t.Fatalf("acquiring %q: %v", key, err)
	}
	return fx.track(lock)
}

// release releases lock or fails the test.
func (fx *fixture) release(lock *client.Lock) {
	fx.t.Helper()
	if err := lock.Release(fx.t.Context()); err != nil {
		fx.t.Errorf("releasing %q: %v", lock.Key(), err)
	}
}

// result is the outcome of acquireAsync.
type result struct {
	lock *client.Lock
	err  error
	at   time.Time
}

// acquireAsync starts an acquire and returns once it has blocked or finished.
func (fx *fixture) acquireAsync(ctx context.Context, c *client.Client, key string, opts ...client.LockOption) <-chan result {
	got := make(chan result, 1)
	go func() {
		lock, err := c.Acquire(ctx, key, opts...)
		got <- result{lock, err, time.Now()}
	}()
	synctest.Wait()
	return got
}

// awaitGrant waits for an acquire, which must succeed.
func (fx *fixture) awaitGrant(got <-chan result) *client.Lock {
	fx.t.Helper()
	r := await(fx.t, got)
	if r.err != nil {
		fx.t.Fatalf("acquire in the background: %v", r.err)
	}
	return fx.track(r.lock)
}

// await waits for an acquire. It needs a timeout, because pings keep virtual time running.
func await(t *testing.T, got <-chan result) result {
	t.Helper()
	select {
	case r := <-got:
		return r
	case <-time.After(2 * time.Hour):
		t.Fatal("timed out waiting for the acquire")
		return result{}
	}
}

// checkPending fails the test if the acquire has returned.
func checkPending(t *testing.T, got <-chan result) {
	t.Helper()
	synctest.Wait()
	select {
	case r := <-got:
		t.Fatalf("the acquire returned %v, want it to keep waiting", r.err)
	default:
	}
}

// checkIs fails the test unless err matches all targets.
func checkIs(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got error %v, want %v", err, target)
		}
	}
}

// scaled returns the size of a test's load: full in a full run, short under -short, and in between
// otherwise. Mutation testing runs the short tests once for each mutant.
func scaled(full, short int) int {
	if testing.Short() {
		return short
	}
	return effort.Of(max(short, full/4), full)
}

func mustRenew(t *testing.T, lock *client.Lock, lease time.Duration) {
	t.Helper()
	if err := lock.Renew(t.Context(), lease); err != nil {
		t.Fatalf("keep for %s: %v", lease, err)
	}
}

// awaitEnd waits for a lock to end and returns the time.
func awaitEnd(t *testing.T, lock *client.Lock) time.Time {
	t.Helper()
	select {
	case <-lock.Done():
	case <-time.After(2 * time.Minute):
		t.Errorf("timed out waiting for the lock on %q to end", lock.Key())
	}
	return time.Now()
}

// timeQuery runs a query, which must succeed, and returns its duration.
func (fx *fixture) timeQuery(c *client.Client) time.Duration {
	fx.t.Helper()
	start := time.Now()
	_, err := c.Query(fx.t.Context(), "k")
	checkIs(fx.t, err, nil)
	return time.Since(start)
}

// announce makes node send a notice that addr is active, in the cluster's generation plus ahead.
func (fx *fixture) announce(node, addr string, ahead uint64) {
	fx.broadcast(node, fmt.Sprintf("M %s %d", addr, fx.generation+ahead))
	synctest.Wait()
}

// requestReplacements makes a node ask for a replacement of each open connection. It returns the
// old sessions.
func (fx *fixture) requestReplacements(addr string) (old []*session) {
	fx.locked(func() {
		for s := range fx.nodes[addr].sessions {
			old = append(old, s)
			s.send(fmt.Sprintf("M - %d", fx.generation))
		}
	})
	synctest.Wait()
	return old
}

// operations returns the operations that WithUnavailableAfter applies to, by name.
func operations() map[string]func(context.Context, *client.Client) error {
	return map[string]func(context.Context, *client.Client) error{
		"acquire": func(ctx context.Context, c *client.Client) error {
			_, err := c.Acquire(ctx, "k")
			return err
		},
		"try": func(ctx context.Context, c *client.Client) error {
			_, err := c.TryAcquire(ctx, "k")
			return err
		},
		"query": func(ctx context.Context, c *client.Client) error {
			_, err := c.Query(ctx, "k")
			return err
		},
		"keep": func(ctx context.Context, c *client.Client) error {
			return c.Renew(ctx, "k", 5, time.Second)
		},
	}
}

func listenLoopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// withClient runs a parallel test with one node and one client.
func withClient(t *testing.T, script func(t *testing.T, fx *fixture, c *client.Client)) {
	t.Helper()
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) { script(t, fx, fx.client([]string{nodeA})) })
}

// checkSays fails the test unless the message of err contains text exactly once.
func checkSays(t *testing.T, err error, text string) {
	t.Helper()
	if strings.Count(fmt.Sprint(err), text) != 1 {
		t.Errorf("got error %q, want it to say %q once", err, text)
	}
}
