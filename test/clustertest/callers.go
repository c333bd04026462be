package clustertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/workload"
)

const (
	// numClients is the number of clients. Each has its own connections and client ID.
	numClients = 3
	// contendersPerClient goroutines of each client compete for numContendedKeys keys.
	contendersPerClient = 8
	numContendedKeys    = 4
	// heldPerClient is the number of locks that each client holds until it is stopped.
	heldPerClient = 4
	// lease bounds how long a key stays locked if its release is lost.
	lease = 10 * time.Second
)

// workTime is how long a contender holds its key. The callers of one cluster take most of a core
// at the pace of a full run.
var workTime = effort.Of(10*time.Millisecond, 2*time.Millisecond)

// Callers is a set of Go clients that use a cluster and check its replies until they are stopped.
type Callers struct {
	tb      testing.TB
	stop    context.CancelFunc
	running sync.WaitGroup
	keys    [numContendedKeys]resource

	clients [numClients]*client.Client
	grants  [numClients]atomic.Int64 // since the last AwaitGrants began

	mu     sync.Mutex
	tokens workload.Tokens
	report Report
}

// Report lists the anomalies that [Callers] have seen. Some faults allow some of them.
type Report struct {
	// Failed holds the errors of failed calls.
	Failed []error
	// Lost holds the errors of locks that ended before they were released.
	Lost []error
	// Overlaps counts grants of a key that was still held. Stale counts updates that a resource
	// rejected because it had seen a greater token.
	Overlaps, Stale int
}

// caller is one of the clients.
type caller struct {
	*Callers
	number int
}

// resource is the data that a contended key protects.
type resource struct {
	counter workload.Counter
	holders atomic.Int64
}

// Call starts callers on the servers at addrs and waits until they are served. They stop at the end
// of the test at the latest.
func Call(tb testing.TB, addrs ...string) *Callers {
	tb.Helper()
	ctx, stop := context.WithCancel(context.Background())
	c := &Callers{tb: tb, stop: stop, tokens: make(workload.Tokens)}
	tb.Cleanup(stop)
	for i := range numClients {
		c.clients[i] = NewClient(tb, workload.Rotate(addrs, i)...)
		// The callers of an earlier release may share the cluster, from another process.
		for k := range heldPerClient {
			c.running.Go(func() { caller{c, i}.hold(ctx, fmt.Sprintf("held/%d/%d/%d", os.Getpid(), i, k)) })
		}
		for k := range contendersPerClient {
			c.running.Go(func() { caller{c, i}.contend(ctx, k%numContendedKeys) })
		}
	}
	c.AwaitGrants()
	return c
}

// NewClient returns a client that is closed when the test ends. It keeps trying the servers for
// [Timeout], so that a slow machine does not fail its calls.
func NewClient(tb testing.TB, addrs ...string) *client.Client {
	tb.Helper()
	locks, err := client.New(addrs, client.WithUnavailableAfter(Timeout))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { workload.CloseNow(locks) })
	return locks
}

// enoughGrants is the number of grants that shows that a client is being served. It is well above
// the number of its acquires that can be in flight.
const enoughGrants = 4 * contendersPerClient

// AwaitGrants waits until every client has received enoughGrants more grants.
func (c *Callers) AwaitGrants() {
	c.tb.Helper()
	for i := range c.grants {
		c.grants[i].Store(0)
	}
	poll.UntilNil(c.tb, func() error {
		for i := range c.grants {
			if got := c.grants[i].Load(); got < enoughGrants {
				return fmt.Errorf("client %d got %d grants, want %d", i, got, enoughGrants)
			}
		}
		return nil
	})
}

// AwaitConnections waits until every client has opened count connections in total.
func (c *Callers) AwaitConnections(count uint64) {
	c.tb.Helper()
	poll.UntilNil(c.tb, func() error {
		for i, locks := range c.clients {
			if made := locks.Stats().Connects; made < count {
				return fmt.Errorf("client %d opened %d connections, want %d", i, made, count)
			}
		}
		return nil
	})
}

// Stop stops the callers and returns their report. Duplicate tokens and lost updates are not in the
// report: no fault excuses them, so they fail the test directly.
func (c *Callers) Stop() Report {
	c.tb.Helper()
	c.stop()
	c.running.Wait()
	for i := range c.keys {
		if err := c.keys[i].counter.Check(); err != nil {
			c.tb.Errorf("resource %d: %v", i, err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report
}

// recordToken fails the test if the token was issued before.
func (c *Callers) recordToken(token uint64, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.tokens.Add(token, key); err != nil {
		c.tb.Errorf("%v", err)
	}
}

// recordError adds the error of a call, if any, to the report.
func (c *Callers) recordError(err error) {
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
	callCtx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	l, err := c.clients[c.number].Acquire(callCtx, key, client.WithLease(lease))
	if err != nil {
		if ctx.Err() == nil {
			c.recordError(err)
		}
		return nil
	}
	c.grants[c.number].Add(1)
	c.recordToken(l.Token(), l.Key())
	return l
}

// hold holds a lock until the callers are stopped.
func (c caller) hold(ctx context.Context, key string) {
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
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	c.recordError(l.Release(ctx))
}

// contend repeatedly acquires contended key i and updates its resource.
func (c caller) contend(ctx context.Context, i int) {
	for ctx.Err() == nil {
		l := c.acquire(ctx, fmt.Sprintf("contended/%d", i))
		if l == nil {
			continue
		}
		c.enter(i)
		c.update(i, l.Token())
		c.keys[i].holders.Add(-1)
		c.release(l)
	}
}

// enter counts a holder of contended key i, and an overlap if the key has another.
func (c *Callers) enter(i int) {
	if c.keys[i].holders.Add(1) > 1 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.report.Overlaps++
	}
}

func (c *Callers) update(i int, token uint64) {
	if c.keys[i].counter.Increment(token, workTime) != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.report.Stale++
	}
}
