package replication_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/workload"
)

const (
	fleetSize  = 50
	fleetLease = 10 * time.Second
)

// A fleet is a cluster with the default timeouts, and its clients. Each client holds a lock, and waits in one queue.
type fleet struct {
	t       *testing.T
	nodes   []*hosttest.ClusterNode
	cables  *hosttest.Cables
	clients []*client.Client
	// held has each client's lock, and then the one for which all wait.
	held []*client.Lock
	// tokens has the token with which each client left the queue.
	tokens []uint64
	calls  sync.WaitGroup
}

func TestTakeoverCostsFleetNoCallLockPlaceOrConnection(t *testing.T) {
	t.Parallel()
	stories := map[string]func(*fleet){
		"stop": func(f *fleet) { f.takeOver(f.nodes[0].Stop) },
		"kill": func(f *fleet) { f.takeOver(f.nodes[0].Kill) },
		"handoff and back": func(f *fleet) {
			f.takeOver(func() { f.handOffTo(f.nodes[1]) })
			f.takeOver(func() { f.handOffTo(f.nodes[0]) })
		},
		"kill while the resolver is silent": func(f *fleet) {
			f.cables.SilenceResolver()
			time.Sleep(fleetLease)
			hosttest.AwaitSettled(f.t, f.nodes[0], f.nodes[1:]...)
			f.takeOver(f.nodes[0].Kill)
		},
	}
	for _, mode := range []string{"async", "sync", "quorum"} {
		for name, play := range stories {
			hosttest.BubbleRun(t, mode+"/"+name, func(t *testing.T) {
				f := startFleet(t, mode)
				play(f)
				f.releaseAll()
				if !slices.IsSorted(f.tokens) {
					t.Errorf("the waiters got the tokens %v, want them in the order of the queue", f.tokens)
				}
			})
		}
	}
}

// takeOver changes the active node amid calls, and fails the test if a client dials the successor. A client may
// dial the other nodes, because it gives up a connection on which a call waits for the wrong one.
func (f *fleet) takeOver(cause func()) {
	before := f.cables.ClientConns()
	f.callAll()
	cause()
	f.callAll()
	time.Sleep(2 * fleetLease) // Only renewals at the successor keep a lock so long.

	successor := f.active().Addr
	if added := f.cables.ClientConns()[successor] - before[successor]; added > 0 {
		f.t.Errorf("the clients opened %d connections to the successor, want none", added)
	}
}

func (f *fleet) active() *hosttest.ClusterNode {
	i := slices.IndexFunc(f.nodes, func(n *hosttest.ClusterNode) bool { return n.Node != nil && n.Node.Serving() })
	if i < 0 {
		f.t.Fatal("no node is active")
	}
	return f.nodes[i]
}

func (f *fleet) handOffTo(n *hosttest.ClusterNode) {
	if _, err := f.active().Node.Handoff(f.t.Context(), replication.HandoffRequest{To: n.Addr, Keep: time.Hour}); err != nil {
		f.t.Fatal(err)
	}
}

func startFleet(t *testing.T, mode string) *fleet {
	f := &fleet{t: t, tokens: make([]uint64, fleetSize)}
	f.nodes = hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) {
		*o = replication.DefaultOptions()
		o.Sync, o.Quorum = mode == "sync", mode == "quorum"
	})
	f.cables = hosttest.NewCables(f.nodes)
	hosttest.StartAll(t, f.nodes)
	t.Cleanup(f.calls.Wait)

	for i := range fleetSize {
		c := hosttest.NewLockClient(t, f.nodes, f.cables.ClientDialer())
		f.clients = append(f.clients, c)
		f.hold(c, fmt.Sprint("held/", i))
	}
	f.hold(hosttest.NewLockClient(t, f.nodes, f.cables.ClientDialer()), "queue")
	for i := range fleetSize {
		f.enqueue(i)
	}
	time.Sleep(f.nodes[0].Options.FailureTimeout) // The standbys catch up, and each self-check passes once.
	return f
}

func (f *fleet) hold(c *client.Client, key string) {
	lock, err := c.Acquire(f.t.Context(), key, client.WithLease(fleetLease))
	if err != nil {
		f.t.Fatal(err)
	}
	f.held = append(f.held, lock)
}

// enqueue returns when client i waits behind all earlier ones.
func (f *fleet) enqueue(i int) {
	f.calls.Go(func() {
		lock, err := f.clients[i].Acquire(f.t.Context(), "queue", client.WithWait(5*time.Minute))
		if err == nil {
			f.tokens[i] = lock.Token()
			err = lock.Release(f.t.Context())
		}
		if err != nil {
			f.t.Errorf("waiter %d: %v", i, err)
		}
	})
	poll.Until(f.t, "the client waits", func() bool {
		status, err := f.clients[i].Query(f.t.Context(), "queue")
		return err == nil && status.Waiters == i+1
	})
}

// callAll makes every client acquire and release a key, in the background.
func (f *fleet) callAll() {
	for i, c := range f.clients {
		f.calls.Go(func() {
			if err := workload.ClientPair(c)(f.t.Context(), fmt.Sprint("free/", i)); err != nil {
				f.t.Errorf("caller %d: %v", i, err)
			}
		})
	}
}

// releaseAll fails the test if a lock was lost, and waits until the queue is empty.
func (f *fleet) releaseAll() {
	for _, lock := range f.held {
		if err := lock.Release(f.t.Context()); err != nil {
			f.t.Errorf("holder: %v", err)
		}
	}
	f.calls.Wait()
}
