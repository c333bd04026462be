package client_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
)

// Addresses of the tests.
const (
	nodeA = "a.test:7301"
	nodeB = "b.test:7301"
	nodeC = "c.test:7301"
)

// world is a network, a cluster and the clients of one test, all in virtual
// time.
type world struct {
	t *testing.T
	*fakeNet
	*cluster
	mu      sync.Mutex
	clients []*client.Client
	locks   []*client.Lock
	// leaves: the test leaves something locked on purpose.
	leaves bool
}

// play runs a test in a bubble of virtual time with a node at each address. When
// it ends, the clients are closed, and nothing may be held, waited for, open or
// running any more: a goroutine that is left fails the bubble.
func play(t *testing.T, addrs []string, script func(t *testing.T, w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		net := newFakeNet()
		w := &world{t: t, fakeNet: net, cluster: newCluster(t, net, addrs...)}
		defer w.end()
		script(t, w)
	})
}

// end closes everything and looks at what is left.
func (w *world) end() {
	if !w.leaves && w.acceptAll() {
		time.Sleep(30 * time.Second)
	}
	synctest.Wait()
	for _, c := range w.clients {
		checkLeftovers(w.t, c)
	}
	w.closeClients()
	synctest.Wait()
	for _, lock := range w.locks {
		checkLeftovers(w.t, lock)
	}
	if left := w.idle(); left != "" && !w.leaves {
		w.t.Errorf("left behind:\n%s", left)
	}
	w.checkClosed(w.t)
	w.shutDown()
	if w.t.Failed() {
		w.locked(w.history.print)
	}
}

// checkLeftovers runs the conservation check of a client or a lock.
func checkLeftovers(t *testing.T, of interface{ Leftovers() []string }) {
	t.Helper()
	for _, left := range of.Leftovers() {
		t.Errorf("left behind: %s", left)
	}
}

// newClient is client.New for tests. It closes and checks the client when the test ends.
func newClient(t *testing.T, addrs []string, opts ...client.Option) (*client.Client, error) {
	c, err := client.New(addrs, opts...)
	if err == nil {
		t.Cleanup(func() {
			_ = c.Close(context.Background())
			checkLeftovers(t, c)
		})
	}
	return c, err
}

// track has a lock checked when the test ends.
func (w *world) track(lock *client.Lock) *client.Lock {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.locks = append(w.locks, lock)
	return lock
}

// within returns a context that ends after d.
func (w *world) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(w.t.Context(), d)
	w.t.Cleanup(cancel)
	return ctx
}

// equal fails the test unless got is want.
func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (w *world) closeClients() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	w.mu.Lock()
	clients := w.clients
	w.mu.Unlock()
	for _, c := range clients {
		if err := c.Close(ctx); err != nil && !errors.Is(err, client.ErrClosed) && !w.leaves {
			w.t.Errorf("closing a client: %v", err)
		}
	}
}

// client starts a client of the addresses and waits until it has settled.
func (w *world) client(addrs []string, opts ...client.Option) *client.Client {
	w.t.Helper()
	c, err := newClient(w.t, addrs, append([]client.Option{client.WithDialer(w.dial)}, opts...)...)
	if err != nil {
		w.t.Fatalf("starting a client: %v", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clients = append(w.clients, c)
	synctest.Wait()
	return c
}

// checkIdle fails the test if anything is held or waited for.
func (w *world) checkIdle(when string) {
	w.t.Helper()
	synctest.Wait()
	if left := w.idle(); left != "" {
		w.t.Errorf("%s there is\n%s", when, left)
	}
}

// acquire must succeed.
func (w *world) acquire(c *client.Client, key string, opts ...client.LockOption) *client.Lock {
	w.t.Helper()
	lock, err := c.Acquire(w.t.Context(), key, opts...)
	if err != nil {
		w.t.Fatalf("acquiring %q: %v", key, err)
	}
	return w.track(lock)
}

// release must succeed.
func (w *world) release(lock *client.Lock) {
	w.t.Helper()
	if err := lock.Release(w.t.Context()); err != nil {
		w.t.Errorf("releasing %q: %v", lock.Key(), err)
	}
}

// result is what a call in the background has returned.
type result struct {
	lock *client.Lock
	err  error
	at   time.Time
}

// acquireLater acquires in the background; the channel gets the result.
func (w *world) acquireLater(ctx context.Context, c *client.Client, key string, opts ...client.LockOption) <-chan result {
	got := make(chan result, 1)
	go func() {
		lock, err := c.Acquire(ctx, key, opts...)
		got <- result{lock, err, time.Now()}
	}()
	synctest.Wait()
	return got
}

// granted waits for a grant.
func (w *world) granted(got <-chan result) *client.Lock {
	w.t.Helper()
	r := await(w.t, got)
	if r.err != nil {
		w.t.Fatalf("acquire in the background: %v", r.err)
	}
	return w.track(r.lock)
}

// await waits for a result, but not for ever: time would pass without an end.
func await(t *testing.T, got <-chan result) result {
	t.Helper()
	select {
	case r := <-got:
		return r
	case <-time.After(2 * time.Hour):
		t.Fatal("the acquire in the background never ends")
		return result{}
	}
}

// pending fails the test if the result is there already.
func pending(t *testing.T, got <-chan result) {
	t.Helper()
	synctest.Wait()
	select {
	case r := <-got:
		t.Fatalf("the acquire has ended: %v", r.err)
	default:
	}
}

// matches fails the test unless the error is what it has to be.
func matches(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("error is %v, want one that matches %v", err, target)
		}
	}
}

// scaled returns the size of a test's load: full, or short under -short. Mutation testing
// runs the short tests once for each mutant.
func scaled(full, short int) int {
	if testing.Short() {
		return short
	}
	return full
}
