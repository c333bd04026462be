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
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/workload"
)

const (
	// numClients is the number of clients. Each has its own connections and client ID.
	numClients = 24
	// goroutinesPerClient includes one that uses the shared keys, and one that uses the pools.
	goroutinesPerClient = 5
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
	// lostWhileAcquiring counts the calls of AcquireAll that lost a key while waiting for another.
	lostWhileAcquiring atomic.Int64
	// poolGrants counts the grants of pools since the last awaitGrants began.
	poolGrants atomic.Int64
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
			run := cl.run
			switch i {
			case 0:
				run = cl.runShared
			case 1:
				run = cl.runPools
			}
			c.running.Go(func() { run(ctx, r, seed) })
		}
	}
	return c, nil
}

// awaitGrants waits until every client has received a few more grants, and the pools have made some.
func (c *callers) awaitGrants() error {
	const enough = 5
	for _, cl := range c.all {
		cl.grants.Store(0)
	}
	c.poolGrants.Store(0)

	return poll.Within(context.Background(), callTimeout, func() error {
		if grants := c.poolGrants.Load(); grants < enough {
			return fmt.Errorf("the pools made only %d grants", grants)
		}
		for _, cl := range c.all {
			if grants := cl.grants.Load(); grants < enough {
				return fmt.Errorf("client %d got only %d grants", cl.number, grants)
			}
		}
		return nil
	})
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

func hotKey(seed uint64, i int) string { return fmt.Sprintf("%d/hot/%d", seed, i) }

// run makes random calls on the hot and long keys until ctx ends.
func (c *caller) run(ctx context.Context, r *rand.Rand, seed uint64) {
	for ctx.Err() == nil {
		hot := claim{key: hotKey(seed, r.IntN(hotKeys))}
		long := claim{key: fmt.Sprintf("%d/long/%d", seed, r.IntN(longKeys))}
		switch n := r.IntN(100); {
		case n < 60:
			c.work(ctx, hot, time.Millisecond)
		case n < 70:
			c.work(ctx, hot, time.Millisecond, client.WithWait(time.Duration(1+r.IntN(500))*time.Millisecond))
		case n < 80:
			c.work(ctx, hot, time.Millisecond, client.WithoutWait())
		case n < 87:
			c.acquireWithTimeout(ctx, hot, time.Duration(r.IntN(200))*time.Millisecond)
		case n < 92:
			long.limit = []limit{exclusive, exclusive, 2, unlimited}[r.IntN(4)]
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

// acquire returns nil if the key was not granted.
func (c *caller) acquire(ctx context.Context, want claim, lease time.Duration, opts ...client.LockOption) *heldLock {
	callCtx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a := &attempt{client: c.number, key: want.key, limit: want.limit, lease: lease, acquireStart: c.now()}
	l, err := c.locks.Acquire(callCtx, want.key, append(want.options(lease), opts...)...)
	a.acquireEnd = c.now()
	if err != nil {
		c.notGranted(ctx, a, err)
		return nil
	}
	return c.granted(a, l)
}

// notGranted records a failed acquire. The round fails unless the wait timed out or ctx ended.
func (c *caller) notGranted(ctx context.Context, a *attempt, err error) {
	if !cancelled(ctx, err) && !errors.Is(err, client.ErrTimeout) {
		c.fail(fmt.Errorf("after %s: %w", a.acquireEnd-a.acquireStart, err))
	}
	a.outcome = notGranted
	c.add(a)
}

// granted records a grant and starts to watch for the lock's end.
func (c *caller) granted(a *attempt, l *client.Lock) *heldLock {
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
	c.released(ctx, h, h.Release(ctx))
}

// released records the result of a release.
func (c *caller) released(ctx context.Context, h *heldLock, err error) {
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

// work acquires a key, uses its resource, and releases the key.
func (c *caller) work(ctx context.Context, want claim, workTime time.Duration, opts ...client.LockOption) {
	h := c.acquire(ctx, want, defaultLease, opts...)
	if h == nil {
		return
	}
	c.use(h.attempt, workTime)
	c.release(context.Background(), h)
}

// use increments the counter of a key under an exclusive lock, and reads it under a shared one.
func (c *callers) use(a *attempt, workTime time.Duration) {
	stored, _ := c.resources.LoadOrStore(a.key, new(workload.Counter))
	counter := stored.(*workload.Counter)
	// A rejection is not a failure, because the fence has stopped a stale holder.
	if a.limit == exclusive {
		_ = counter.Increment(a.token, workTime)
	} else {
		_ = counter.Read(a.token, workTime)
	}
}

// checkUpdates checks that no update was lost, and that none came between a reader's two reads.
func (c *callers) checkUpdates() error {
	for key, counter := range c.resources.Range {
		if err := counter.(*workload.Counter).Check(); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

// acquireWithTimeout acquires and releases a key under one context that ends soon.
func (c *caller) acquireWithTimeout(ctx context.Context, want claim, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if h := c.acquire(ctx, want, defaultLease); h != nil {
		c.release(ctx, h)
	}
}

// holdLong holds a lock for d, which may be longer than its lease.
func (c *caller) holdLong(ctx context.Context, want claim, d time.Duration) {
	h := c.acquire(ctx, want, longLease, client.WithWait(time.Second))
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
func (c *caller) acquireShort(ctx context.Context, want claim) *heldLock {
	h := c.acquire(ctx, want, shortLease, client.WithoutRenewal(), client.WithWait(time.Second))
	if h != nil {
		h.overruns = true
		h.heldFrom = never
		if h.Renew(ctx, shortLease) == nil {
			h.heldFrom = c.now()
		}
	}
	return h
}

// overrun uses the resource for longer than the lease lasts.
func (c *caller) overrun(ctx context.Context, want claim) {
	h := c.acquireShort(ctx, want)
	if h == nil {
		return
	}
	c.use(h.attempt, shortLease*5/4)
	<-h.Done()
	c.release(context.Background(), h)
}

// abandon acquires a lock and neither renews nor releases it.
func (c *caller) abandon(ctx context.Context, want claim) {
	h := c.acquireShort(ctx, want)
	if h == nil {
		return
	}
	c.stopUsing(h)
	h.Detach()
	h.outcome, h.releaseStart = unconfirmed, 0
	h.releaseEnd = c.now()
	c.add(h.attempt)
}
