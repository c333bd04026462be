//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/workload"
)

const (
	// numClients is the number of clients. Each has its own connections and client ID.
	numClients          = 24
	goroutinesPerClient = 3
	// Callers compete for the hot keys, and hold the long keys for longer than one lease.
	hotKeys, longKeys = 6, 12
	// defaultLease bounds how long a key stays locked if its release is lost. longLease is for
	// locks that are renewed, and shortLease for locks that are left to expire.
	defaultLease, longLease, shortLease = 10 * time.Second, 8 * time.Second, 400 * time.Millisecond
	// callTimeout bounds a call. Only a hung call reaches it.
	callTimeout = 2 * clustertest.Timeout
)

// callers is the set of clients that use the cluster for one round and record a history.
type callers struct {
	history
	traffic   *traffic
	resources sync.Map // *workload.Counter by key
	stop      context.CancelFunc
	running   sync.WaitGroup
	all       []*caller
}

// caller is one of the clients.
type caller struct {
	*callers
	number int
	locks  *client.Client
	grants atomic.Int64 // since the last awaitGrants began
}

// startCallers starts the clients of a round. They connect through dial.
func startCallers(seed uint64, addrs []string, dial func(ctx context.Context, client int, addr string) (net.Conn, error)) (*callers, error) {
	ctx, stop := context.WithCancel(context.Background())
	c := &callers{history: history{began: time.Now()}, stop: stop}
	c.traffic = newTraffic(c.now)
	for i := range numClients {
		observed := func(ctx context.Context, _, addr string) (net.Conn, error) {
			conn, err := dial(ctx, i, addr)
			if err != nil {
				return nil, err
			}
			return c.traffic.observe(conn, i, uint64(slices.Index(addrs, addr))), nil
		}
		locks, err := client.New(workload.Rotate(addrs, i), client.WithDialer(observed), client.WithUnavailableAfter(callTimeout))
		if err != nil {
			stop()
			return nil, err
		}
		c.all = append(c.all, &caller{callers: c, number: i, locks: locks})
	}
	for _, cl := range c.all {
		for i := range goroutinesPerClient {
			r := rand.New(rand.NewPCG(seed, uint64(cl.number*goroutinesPerClient+i)))
			c.running.Go(func() { cl.run(ctx, r, seed) })
		}
	}
	return c, nil
}

// awaitGrants waits until every client has received a few more grants.
func (c *callers) awaitGrants() error {
	const enough = 5
	for _, cl := range c.all {
		cl.grants.Store(0)
	}
	deadline := time.Now().Add(callTimeout)
	for _, cl := range c.all {
		for ; cl.grants.Load() < enough; time.Sleep(5 * time.Millisecond) {
			if time.Now().After(deadline) {
				return fmt.Errorf("client %d got only %d grants in %s", cl.number, cl.grants.Load(), callTimeout)
			}
		}
	}
	return nil
}

// close stops all clients. The history is complete when it returns.
func (c *callers) close() {
	c.stop()
	c.running.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	for _, cl := range c.all {
		if err := cl.locks.Close(ctx); err != nil {
			c.fail(fmt.Errorf("closing client %d: %w", cl.number, err))
		}
	}
}

// run makes random calls until ctx ends.
func (c *caller) run(ctx context.Context, r *rand.Rand, seed uint64) {
	for ctx.Err() == nil {
		hot := fmt.Sprintf("%d/hot/%d", seed, r.IntN(hotKeys))
		long := fmt.Sprintf("%d/long/%d", seed, r.IntN(longKeys))
		switch n := r.IntN(100); {
		case n < 60:
			c.work(ctx, hot)
		case n < 70:
			c.work(ctx, hot, client.WithWait(time.Duration(1+r.IntN(500))*time.Millisecond))
		case n < 80:
			c.work(ctx, hot, client.WithoutWait())
		case n < 87:
			c.acquireWithTimeout(ctx, hot, time.Duration(r.IntN(200))*time.Millisecond)
		case n < 92:
			c.holdLong(ctx, long, time.Duration(r.IntN(10_000))*time.Millisecond)
		case n < 96:
			c.overrun(ctx, long)
		default:
			c.abandon(ctx, long)
		}
		sleep(ctx, time.Duration(r.IntN(40))*time.Millisecond)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// heldLock is a lock together with its entry in the history.
type heldLock struct {
	*client.Lock
	*attempt
	// firstDeadline is the end of the lease as known at the grant.
	firstDeadline time.Time
	ended         atomic.Int64 // instant at which the client reported the lock's end, or 0
	stopWatching  func() bool  // stops the callback that sets ended
}

// cancelled reports whether a call failed because its context ended or was about to end.
func cancelled(ctx context.Context, err error) bool {
	_, hasDeadline := ctx.Deadline()
	return ctx.Err() != nil || hasDeadline && errors.Is(err, context.DeadlineExceeded)
}

// unanswered reports whether a release reached no server although it had time. A release whose
// context has ended does not count, because it continues in the background.
func unanswered(ctx context.Context, err error) bool {
	return errors.Is(err, client.ErrUnavailable) && !cancelled(ctx, err)
}

// acquire returns nil if the key was not granted. It records a failure unless the wait timed out or
// ctx ended.
func (c *caller) acquire(ctx context.Context, key string, lease time.Duration, opts ...client.LockOption) *heldLock {
	callCtx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a := &attempt{client: c.number, key: key, lease: lease, outcome: notGranted, acquireStart: c.now()}
	l, err := c.locks.Acquire(callCtx, key, append(opts, client.WithLease(lease))...)
	a.acquireEnd = c.now()
	if err != nil {
		if !cancelled(ctx, err) && !errors.Is(err, client.ErrTimeout) {
			c.fail(fmt.Errorf("after %s: %w", a.acquireEnd-a.acquireStart, err))
		}
		c.add(a)
		return nil
	}
	c.grants.Add(1)
	a.token, a.heldFrom = l.Token(), a.acquireEnd
	h := &heldLock{Lock: l, attempt: a, firstDeadline: l.Deadline()}
	h.stopWatching = context.AfterFunc(l.Context(), func() { h.ended.CompareAndSwap(0, int64(c.now())) })
	return h
}

// stopUsing records that the caller no longer relies on the lock.
func (c *caller) stopUsing(h *heldLock) {
	h.stopWatching()
	h.releaseStart = c.now()
	known := h.Deadline()
	h.deadline = known.Sub(c.began)
	h.heldUntil = min(h.releaseStart, h.deadline)
	if known.Equal(h.firstDeadline) {
		// No renewal was confirmed, so the lease may have begun as early as the acquire.
		h.deadline = min(h.deadline, h.acquireStart+h.lease)
	}
	if at := instant(h.ended.Load()); at != 0 {
		h.heldUntil = min(h.heldUntil, at)
	}
}

// release releases the lock and records the outcome.
func (c *caller) release(ctx context.Context, h *heldLock) {
	c.stopUsing(h)
	err := h.Release(ctx)
	h.releaseEnd = c.now()
	switch {
	case err == nil:
		h.outcome = released
	case errors.Is(err, client.ErrLost):
		h.outcome = lost
	default:
		h.outcome = unconfirmed
		h.unanswered = unanswered(ctx, err)
		if !h.unanswered && !cancelled(ctx, err) {
			c.fail(fmt.Errorf("after %s: %w", h.releaseEnd-h.releaseStart, err))
		}
	}
	c.add(h.attempt)
}

// work acquires a key, updates its resource, and releases the key.
func (c *caller) work(ctx context.Context, key string, opts ...client.LockOption) {
	h := c.acquire(ctx, key, defaultLease, opts...)
	if h == nil {
		return
	}
	c.update(key, h.Token())
	c.release(context.Background(), h)
}

// update increments the counter of a key.
func (c *callers) update(key string, token uint64) {
	counter, _ := c.resources.LoadOrStore(key, new(workload.Counter))
	// A rejected update is not a failure, because the fence has stopped a stale holder.
	_ = counter.(*workload.Counter).Increment(token, time.Millisecond)
}

// checkUpdates checks that no update was lost.
func (c *callers) checkUpdates() error {
	for key, counter := range c.resources.Range {
		if err := counter.(*workload.Counter).Check(); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

// acquireWithTimeout acquires and releases a key under one context that ends soon.
func (c *caller) acquireWithTimeout(ctx context.Context, key string, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if h := c.acquire(ctx, key, defaultLease); h != nil {
		c.release(ctx, h)
	}
}

// holdLong holds a lock for d, which may be longer than its lease.
func (c *caller) holdLong(ctx context.Context, key string, d time.Duration) {
	h := c.acquire(ctx, key, longLease, client.WithWait(time.Second))
	if h == nil {
		return
	}
	select {
	case <-ctx.Done():
	case <-h.Done():
	case <-time.After(d):
	}
	c.release(context.Background(), h)
}

// acquireShort acquires a lock with a short lease. The lease may be over when the grant arrives, so
// the caller relies on the lock only after one renewal.
func (c *caller) acquireShort(ctx context.Context, key string) *heldLock {
	h := c.acquire(ctx, key, shortLease, client.WithoutRenewal(), client.WithWait(time.Second))
	if h != nil {
		h.overruns = true
		h.heldFrom = never
		if h.Keep(ctx, shortLease) == nil {
			h.heldFrom = c.now()
		}
	}
	return h
}

// overrun holds a lock until its lease is over.
func (c *caller) overrun(ctx context.Context, key string) {
	h := c.acquireShort(ctx, key)
	if h == nil {
		return
	}
	<-h.Done()
	c.release(context.Background(), h)
}

// abandon acquires a lock and neither renews nor releases it.
func (c *caller) abandon(ctx context.Context, key string) {
	h := c.acquireShort(ctx, key)
	if h == nil {
		return
	}
	c.stopUsing(h)
	h.Detach()
	h.outcome, h.releaseStart = unconfirmed, 0
	h.releaseEnd = c.now()
	c.add(h.attempt)
}
