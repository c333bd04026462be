package priority_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// peerNetwork carries the links between nodes and can partition them. Clients are not affected.
type peerNetwork struct {
	mu          sync.Mutex
	partitioned bool
	open        []net.Conn
}

var errPartitioned = errors.New("no route to host")

// dialFrom returns the dial function of a node. A node can always reach itself.
func (w *peerNetwork) dialFrom(self string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil || addr == self {
			return conn, err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.partitioned {
			_ = conn.Close()
			return nil, errPartitioned
		}
		w.open = append(w.open, conn)
		return struct{ net.Conn }{conn}, nil // An event loop would take over a bare socket.
	}
}

func (w *peerNetwork) partition() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.partitioned = true
	for _, conn := range w.open {
		_ = conn.Close()
	}
	w.open = nil
}

func (w *peerNetwork) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.partitioned = false
}

// fenced is a resource that rejects tokens below the greatest it has seen.
type fenced struct {
	mu            sync.Mutex
	greatest      uint64
	value, writes int
}

func (f *fenced) enter(token uint64, do func()) (ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if token < f.greatest {
		return false
	}
	f.greatest = token
	do()
	return true
}

// increment reads and writes the value in two steps, so that holders can interleave.
func (f *fenced) increment(token uint64) {
	var read int
	if f.enter(token, func() { read = f.value }) {
		f.enter(token, func() { f.value, f.writes = read+1, f.writes+1 })
	}
}

func TestFencingLosesNoUpdateAcrossPartitions(t *testing.T) {
	t.Parallel()
	nodes := hosttest.NewCluster(t, 3, nil)
	var network peerNetwork
	for _, n := range nodes {
		n.Dial = network.dialFrom(n.Addr)
		n.Start()
	}
	hosttest.AwaitSettled(t, nodes[0], nodes[1], nodes[2])
	var resource fenced
	var grants atomic.Int64
	var over atomic.Bool
	defer over.Store(true) // After a failure, the workers would spin on their closed clients.
	var working sync.WaitGroup
	for range 6 {
		c := hosttest.NewLockClient(t, nodes)
		working.Go(func() {
			for !over.Load() {
				// A grant whose reply was lost expires with its lease.
				_ = c.Do(context.Background(), "k", func(ctx context.Context) error {
					resource.increment(client.TokenFrom(ctx))
					grants.Add(1)
					return nil
				}, client.WithLease(time.Second))
			}
		})
	}
	for range 3 {
		network.partition()
		poll.Until(t, "all nodes are active", func() bool {
			return nodes[0].Node.Serving() && nodes[1].Node.Serving() && nodes[2].Node.Serving()
		})
		network.heal()
		hosttest.AwaitSettled(t, nodes[0], nodes[1], nodes[2])
		before := grants.Load()
		poll.Until(t, "grants resume", func() bool { return grants.Load() > before+100 })
	}
	over.Store(true)
	working.Wait()
	if resource.value != resource.writes {
		t.Errorf("%d updates of %d were lost", resource.writes-resource.value, resource.writes)
	}
}

// An operator may continue a rolling restart as soon as the nodes agree on the active one. This test
// runs alone, because it keeps two cores busy.
func TestStopRightAfterPartitionHealsLosesNoLock(t *testing.T) {
	const many = 30_000
	nodes := hosttest.NewCluster(t, 2, nil)
	var network peerNetwork
	for _, n := range nodes {
		n.Dial = network.dialFrom(n.Addr)
		n.Start()
	}
	hosttest.AwaitSettled(t, nodes[0], nodes[1])
	network.partition()
	poll.Until(t, "both nodes are active", func() bool { return nodes[0].Node.Serving() && nodes[1].Node.Serving() })
	for _, n := range nodes {
		n.Options.FailureTimeout = time.Minute // leaves a busy machine time to send and merge the grants
		n.Node.Reconfigure(n.Settings())
	}
	sock := nodetest.DialTCP(t, nodes[1].Addr)
	go func() {
		for i := range many {
			fmt.Fprintf(sock, "A 3000 0 %0300d\n", i)
		}
	}()
	for replies, i := bufio.NewScanner(sock), 0; i < many; i++ {
		if !replies.Scan() {
			t.Fatal(replies.Err())
		}
	}
	sock.Close()
	network.heal()
	// Spin, to stop the node while it sends its grants. A poll could miss that moment.
	for deadline := time.Now().Add(poll.Timeout); nodes[1].Node.Status().Active != nodes[0].Addr; runtime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatal("the second node does not step down")
		}
	}
	nodes[1].StopWithin(time.Minute)
	lost := 0
	for i := range many {
		if _, _, held := nodes[0].Node.Lock(fmt.Sprintf("%0300d", i)); !held {
			lost++
		}
	}
	if lost > 0 {
		t.Errorf("%d of %d locks are lost", lost, many)
	}
}
