package clustertest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/fence"
)

const (
	// numClients are the programs that call, as far as servers can tell.
	numClients = 3
	// contenders are how many goroutines of each client want contended keys.
	contenders = 8
	// contended is how many keys they want.
	contended = 4
	// kept is how many locks each client keeps all the time.
	kept = 4
	// work is how long a contender has its key.
	work = 2 * time.Millisecond
	// lease is how long a key is blocked at most whose release was lost.
	lease = 10 * time.Second
)

// Callers use a cluster until they are stopped, and check what they are told.
type Callers struct {
	tb      testing.TB
	stop    context.CancelFunc
	running sync.WaitGroup
	guard   fence.Memory
	keys    [contended]resource

	clients [numClients]*client.Client

	mu     sync.Mutex
	grants [numClients]int
	tokens map[uint64]string // all that were granted, with their keys
	report Report
}

// Report is what callers have found.
type Report struct {
	// Failed are the errors of calls that should not have any.
	Failed []error
	// Lost are the errors of locks that ended before their holders wanted it.
	Lost []error
	// Overlaps counts the grants of keys that somebody still held, Stale the writes
	// that a resource refused because it had seen a greater token.
	Overlaps, Stale int
}

// caller is one of the clients.
type caller struct {
	*Callers
	number int
	locks  *client.Client
}

// resource is what a contended key protects. All but holders is guarded by the
// fence.
type resource struct {
	value, written int

	mu      sync.Mutex
	holders int
}

// Call starts callers on the servers at addrs. They are stopped with the test at the
// latest.
func Call(tb testing.TB, addrs ...string) *Callers {
	tb.Helper()
	ctx, stop := context.WithCancel(context.Background())
	c := &Callers{tb: tb, stop: stop, tokens: make(map[uint64]string)}
	tb.Cleanup(stop)
	for i := range numClients {
		// Each client has another address first.
		order := append(append([]string(nil), addrs[i%len(addrs):]...), addrs[:i%len(addrs)]...)
		who := caller{c, i, NewClient(tb, order...)}
		c.clients[i] = who.locks
		for k := range kept {
			c.running.Go(func() { who.keep(ctx, fmt.Sprintf("kept/%d/%d", i, k)) })
		}
		for k := range contenders {
			c.running.Go(func() { who.contend(ctx, k%contended) })
		}
	}
	c.AwaitGrants()
	return c
}

// NewClient returns a client that is closed with the test. It is as patient as the test,
// however slow the machine is.
func NewClient(tb testing.TB, addrs ...string) *client.Client {
	tb.Helper()
	locks, err := client.New(addrs, client.WithUnavailableAfter(Patience))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		over, cancel := context.WithCancel(context.Background())
		cancel()
		_ = locks.Close(over)
	})
	return locks
}

// enough is how many grants show that a client is served.
const enough = 100

// AwaitGrants waits until every client has been granted a number of keys from now on.
func (c *Callers) AwaitGrants() {
	c.tb.Helper()
	before := c.counts()
	Eventually(c.tb, func() error {
		for i, n := range c.counts() {
			if got := n - before[i]; got < enough {
				return fmt.Errorf("client %d was granted %d keys", i, got)
			}
		}
		return nil
	})
}

func (c *Callers) counts() [numClients]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.grants
}

// AwaitConnections waits until every client has made so many since it began.
func (c *Callers) AwaitConnections(count uint64) {
	c.tb.Helper()
	Eventually(c.tb, func() error {
		for i, locks := range c.clients {
			if made := locks.Stats().Connects; made < count {
				return fmt.Errorf("client %d has made %d connections", i, made)
			}
		}
		return nil
	})
}

// Stop ends the callers and returns what they have found. That a token was issued
// twice or an update was lost fails the test at once: that must never be.
func (c *Callers) Stop() Report {
	c.tb.Helper()
	c.stop()
	c.running.Wait()
	for i := range c.keys {
		if r := &c.keys[i]; r.value != r.written {
			c.tb.Errorf("of %d updates of resource %d, %d are lost", r.written, i, r.written-r.value)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report
}

// granted notes a lock.
func (c caller) granted(l *client.Lock) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.grants[c.number]++
	c.issued(l.Token(), l.Key())
}

// issued notes a token, which must be a new one. It is called with mu held.
func (c *Callers) issued(token uint64, key string) {
	if other, twice := c.tokens[token]; twice {
		c.tb.Errorf("token %d was granted for %s and for %s", token, other, key)
	}
	c.tokens[token] = key
}

// ended notes how a call ended.
func (c *Callers) ended(err error) {
	if err == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if errors.Is(err, client.ErrLost) || errors.Is(err, client.ErrNotHeld) {
		c.report.Lost = append(c.report.Lost, err)
	} else {
		c.report.Failed = append(c.report.Failed, err)
	}
}

// acquire returns nil if the callers are stopped or the call failed.
func (c caller) acquire(ctx context.Context, key string) *client.Lock {
	within, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	l, err := c.locks.Acquire(within, key, client.WithLease(lease))
	if err != nil {
		if ctx.Err() == nil {
			c.ended(err)
		}
		return nil
	}
	c.granted(l)
	return l
}

// keep holds a lock until the callers are stopped.
func (c caller) keep(ctx context.Context, key string) {
	l := c.acquire(ctx, key)
	if l == nil {
		return
	}
	select {
	case <-l.Done():
	case <-ctx.Done():
	}
	c.release(l)
}

func (c *Callers) release(l *client.Lock) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	c.ended(l.Release(ctx))
}

// contend acquires a key time and again, and updates what it protects.
func (c caller) contend(ctx context.Context, i int) {
	for ctx.Err() == nil {
		l := c.acquire(ctx, fmt.Sprintf("contended/%d", i))
		if l == nil {
			continue
		}
		c.enter(i)
		c.update(i, l.Token())
		c.keys[i].leave()
		c.release(l)
	}
}

func (c *Callers) enter(i int) {
	r := &c.keys[i]
	r.mu.Lock()
	r.holders++
	overlaps := r.holders > 1
	r.mu.Unlock()
	if overlaps {
		c.mu.Lock()
		c.report.Overlaps++
		c.mu.Unlock()
	}
}

func (r *resource) leave() {
	r.mu.Lock()
	r.holders--
	r.mu.Unlock()
}

// update reads, works, and writes what follows from what was read.
func (c *Callers) update(i int, token uint64) {
	r := &c.keys[i]
	name := fmt.Sprint(i)
	read := 0
	err := c.guard.Do(name, token, func() error {
		read = r.value
		return nil
	})
	time.Sleep(work)
	if err == nil {
		err = c.guard.Do(name, token, func() error {
			r.value = read + 1
			r.written++
			return nil
		})
	}
	if err != nil {
		c.mu.Lock()
		c.report.Stale++
		c.mu.Unlock()
	}
}
