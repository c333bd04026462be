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
	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/test/clustertest"
)

const (
	// numClients are the programs that call, as far as servers can tell.
	numClients = 24
	// lanes are how many goroutines of each client call.
	lanes = 3
	// hotKeys are contended for, long ones are held for longer than their lease.
	hotKeys, longKeys = 6, 12
	// usualLease is how long a key is blocked at most whose release was lost; longLease
	// is that of locks that are renewed, shortLease of those that are not.
	usualLease, longLease, shortLease = 10 * time.Second, 8 * time.Second, 400 * time.Millisecond
	// patience is how long a call may take. It only ends one that hangs.
	patience = 2 * clustertest.Patience
)

// callers are clients that use a cluster for a round, and note all that they are told.
type callers struct {
	history
	lines     *lines
	guard     fence.Memory
	resources sync.Map // by keys
	stop      context.CancelFunc
	running   sync.WaitGroup
	all       []*caller
}

// caller is one of the clients.
type caller struct {
	*callers
	number int
	locks  *client.Client
	grants atomic.Int64
}

// resource is what a key protects. The fence guards it.
type resource struct{ value, written int }

// call starts the clients of a round. dial connects one of them to a server.
func call(seed uint64, addrs []string, dial func(ctx context.Context, client int, addr string) (net.Conn, error)) (*callers, error) {
	ctx, stop := context.WithCancel(context.Background())
	c := &callers{history: history{began: time.Now()}, stop: stop}
	c.lines = newLines(c.now)
	for i := range numClients {
		observed := func(ctx context.Context, _, addr string) (net.Conn, error) {
			conn, err := dial(ctx, i, addr)
			if err != nil {
				return nil, err
			}
			return c.lines.observe(conn, i, uint64(slices.Index(addrs, addr))), nil
		}
		// Each client has another address first.
		order := append(append([]string(nil), addrs[i%len(addrs):]...), addrs[:i%len(addrs)]...)
		locks, err := client.New(order, client.WithDialer(observed), client.WithUnavailableAfter(patience))
		if err != nil {
			stop()
			return nil, err
		}
		c.all = append(c.all, &caller{callers: c, number: i, locks: locks})
	}
	for _, who := range c.all {
		for lane := range lanes {
			r := rand.New(rand.NewPCG(seed, uint64(who.number*lanes+lane)))
			c.running.Go(func() { who.run(ctx, r, seed) })
		}
	}
	return c, nil
}

// awaitGrants waits until every client has been granted some keys from now on.
func (c *callers) awaitGrants() error {
	const enough = 5
	before := make([]int64, len(c.all))
	for i, who := range c.all {
		before[i] = who.grants.Load()
	}
	for end := time.Now().Add(patience); ; time.Sleep(5 * time.Millisecond) {
		i := 0
		for i < len(c.all) && c.all[i].grants.Load() >= before[i]+enough {
			i++
		}
		if i == len(c.all) {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("client %d was granted %d keys in %s", i, c.all[i].grants.Load()-before[i], patience)
		}
	}
}

// end stops all clients. From then on nothing is added to the history.
func (c *callers) end() {
	c.stop()
	c.running.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, who := range c.all {
		if err := who.locks.Close(ctx); err != nil {
			c.fail(fmt.Errorf("closing client %d: %w", who.number, err))
		}
	}
}

// run calls until ctx ends.
func (c *caller) run(ctx context.Context, r *rand.Rand, seed uint64) {
	for ctx.Err() == nil {
		hot := fmt.Sprintf("%d/hot/%d", seed, r.IntN(hotKeys))
		long := fmt.Sprintf("%d/long/%d", seed, r.IntN(longKeys))
		switch n := r.IntN(100); {
		case n < 60:
			c.work(ctx, hot, client.WithLease(usualLease))
		case n < 70:
			c.work(ctx, hot, client.WithLease(usualLease), client.WithWait(time.Duration(1+r.IntN(500))*time.Millisecond))
		case n < 80:
			c.work(ctx, hot, client.WithLease(usualLease), client.WithoutWait())
		case n < 87:
			c.giveUp(ctx, hot, time.Duration(r.IntN(200))*time.Millisecond)
		case n < 92:
			c.holdOn(ctx, long, time.Duration(r.IntN(10_000))*time.Millisecond)
		case n < 96:
			c.overrun(ctx, long)
		default:
			c.leave(ctx, long)
		}
		pause(ctx, time.Duration(r.IntN(40))*time.Millisecond)
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// hold is a lock that is held, and what is noted about it.
type hold struct {
	*client.Lock
	*tenure
	// first is the end of the lease as it was known at the beginning.
	first time.Time
	ended atomic.Int64 // instant at which the client said that it has ended; or 0
	watch func() bool  // stops watching
}

// over reports whether a call ended because its context did, or is about to.
func over(ctx context.Context, err error) bool {
	_, soon := ctx.Deadline()
	return ctx.Err() != nil || soon && errors.Is(err, context.DeadlineExceeded)
}

// unanswered reports whether no server could be asked, although there was time. A release
// whose context has ended goes on in the background.
func unanswered(ctx context.Context, err error) bool {
	return errors.Is(err, client.ErrUnavailable) && !over(ctx, err)
}

// acquire returns nil if the key was not granted. An acquire without a context of its
// own must come to an end by itself.
func (c *caller) acquire(ctx context.Context, key string, lease time.Duration, opts ...client.LockOption) *hold {
	within, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	t := &tenure{client: c.number, key: key, lease: lease, outcome: refused, asked: c.now()}
	l, err := c.locks.Acquire(within, key, append(opts, client.WithLease(lease))...)
	t.answered = c.now()
	if err != nil {
		if !over(ctx, err) && !errors.Is(err, client.ErrTimeout) {
			c.fail(fmt.Errorf("after %s: %w", t.answered-t.asked, err))
		}
		c.add(t)
		return nil
	}
	c.grants.Add(1)
	t.token, t.since = l.Token(), t.answered
	h := &hold{Lock: l, tenure: t, first: l.Deadline()}
	h.watch = context.AfterFunc(l.Context(), func() { h.ended.CompareAndSwap(0, int64(c.now())) })
	return h
}

// doubt notes that the program stops believing that it holds the lock.
func (c *caller) doubt(h *hold) {
	h.watch()
	h.leaving = c.now()
	known := h.Deadline()
	h.deadline = known.Sub(c.began)
	h.believed = min(h.leaving, h.deadline)
	if known.Equal(h.first) {
		// No renewal was answered: the lease began at some moment of the acquire.
		h.deadline = min(h.deadline, h.asked+h.lease)
	}
	if at := instant(h.ended.Load()); at != 0 {
		h.believed = min(h.believed, at)
	}
}

// release gives a lock back.
func (c *caller) release(ctx context.Context, h *hold) {
	c.doubt(h)
	err := h.Release(ctx)
	h.gone = c.now()
	switch {
	case err == nil:
		h.outcome = released
	case errors.Is(err, client.ErrLost):
		h.outcome = lost
	default:
		h.outcome = left
		h.unanswered = unanswered(ctx, err)
		if !h.unanswered && !over(ctx, err) {
			c.fail(fmt.Errorf("after %s: %w", h.gone-h.leaving, err))
		}
	}
	c.add(h.tenure)
}

// work acquires a key, updates what it protects, and releases it.
func (c *caller) work(ctx context.Context, key string, opts ...client.LockOption) {
	h := c.acquire(ctx, key, usualLease, opts...)
	if h == nil {
		return
	}
	c.update(key, h.Token())
	c.release(context.Background(), h)
}

// update reads, works, and writes what follows from what was read.
func (c *callers) update(key string, token uint64) {
	found, _ := c.resources.LoadOrStore(key, new(resource))
	r, read := found.(*resource), 0
	err := c.guard.Do(key, token, func() error {
		read = r.value
		return nil
	})
	time.Sleep(time.Millisecond)
	if err == nil {
		// What is refused here came too late, which is what a fence is for.
		_ = c.guard.Do(key, token, func() error {
			r.value = read + 1
			r.written++
			return nil
		})
	}
}

// checkUpdates wants no update to be lost. It returns what is wrong, or nothing.
func (c *callers) checkUpdates() (wrong string) {
	c.resources.Range(func(key, found any) bool {
		if r := found.(*resource); r.value != r.written {
			wrong = fmt.Sprintf("of %d updates of %s, %d are lost", r.written, key, r.written-r.value)
		}
		return wrong == ""
	})
	return wrong
}

// giveUp acquires a key with a context that soon ends, and releases it with the same.
func (c *caller) giveUp(ctx context.Context, key string, after time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, after)
	defer cancel()
	if h := c.acquire(ctx, key, usualLease); h != nil {
		c.release(ctx, h)
	}
}

// holdOn keeps a lock for longer than its lease.
func (c *caller) holdOn(ctx context.Context, key string, d time.Duration) {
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

// keepShort acquires a lock whose lease is short. It may be over when the grant arrives,
// so the program believes in it once it was renewed.
func (c *caller) keepShort(ctx context.Context, key string) *hold {
	h := c.acquire(ctx, key, shortLease, client.WithoutRenewal(), client.WithWait(time.Second))
	if h != nil {
		h.overruns = true
		h.since = never
		if h.Keep(ctx, shortLease) == nil {
			h.since = c.now()
		}
	}
	return h
}

// overrun holds a lock until its lease is over.
func (c *caller) overrun(ctx context.Context, key string) {
	h := c.keepShort(ctx, key)
	if h == nil {
		return
	}
	<-h.Done()
	c.release(context.Background(), h)
}

// leave leaves a lock to its lease.
func (c *caller) leave(ctx context.Context, key string) {
	h := c.keepShort(ctx, key)
	if h == nil {
		return
	}
	c.doubt(h)
	h.Detach()
	h.outcome, h.leaving = left, 0
	h.gone = c.now()
	c.add(h.tenure)
}
