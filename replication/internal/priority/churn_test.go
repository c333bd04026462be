package priority_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// churn is a cluster that changes constantly under load. It lets the race detector find bugs that
// the single-threaded simulator cannot.
type churn struct {
	t       *testing.T
	nodes   []*hosttest.ClusterNode
	holders [4]atomic.Int32
	grants  atomic.Int64
	over    atomic.Bool
}

// churnStep is a change to the cluster that must not lose a lock.
type churnStep struct {
	name string
	do   func(*churn)
}

var churnSteps = []churnStep{
	{"a handoff", (*churn).handOff},
	{"a crash", (*churn).crash},
	{"another order of the peers", (*churn).reorder},
	{"a restart", (*churn).restart},
	{"replication async", (*churn).toggleSync},
	{"a handoff in async", (*churn).handOff},
	{"replication sync", (*churn).toggleSync},
}

func TestClusterChangesUnderLoadLoseNoLock(t *testing.T) {
	t.Parallel()
	w := &churn{t: t, nodes: hosttest.NewCluster(t, 3, func(o *replication.Options) {
		// A slow node must not be declared dead.
		o.Sync, o.FailureTimeout = true, 5*time.Second
	})}
	for _, n := range w.nodes {
		n.Start()
	}
	w.active()
	var working sync.WaitGroup
	defer working.Wait()
	defer w.over.Store(true)
	for i := range 8 {
		c := hosttest.NewLockClient(t, w.nodes)
		working.Go(func() { w.work(c, i) })
		working.Go(func() { w.work(c, i+1) })
	}
	for range effort.Of(1, 3) {
		for _, step := range churnSteps {
			step.do(w)
			before := w.grants.Load()
			poll.Until(t, "grants resume after "+step.name, func() bool { return w.grants.Load() > before+100 })
		}
	}
}

// work locks the keys in turn until the test is over.
func (w *churn) work(c *client.Client, i int) {
	for ; !w.over.Load() && !w.t.Failed(); i++ {
		if err := w.use(c, i%len(w.holders)); err != nil {
			w.t.Error(err)
		}
	}
}

func (w *churn) use(c *client.Client, key int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	lock, err := c.Acquire(ctx, fmt.Sprint("key-", key))
	if err != nil {
		return err
	}
	if n := w.holders[key].Add(1); n != 1 {
		w.t.Errorf("%s has %d holders, want 1", lock.Key(), n)
	}
	w.grants.Add(1)
	w.holders[key].Add(-1)
	return lock.Release(ctx)
}

// active returns the active node once all others are in sync.
func (w *churn) active() (active *hosttest.ClusterNode) {
	w.t.Helper()
	poll.Until(w.t, "a node is active, and the others are in sync", func() bool {
		i := slices.IndexFunc(w.nodes, func(n *hosttest.ClusterNode) bool {
			return n.Node.Serving() && len(n.Node.Status().Synced) == len(w.nodes)-1
		})
		if i >= 0 {
			active = w.nodes[i]
		}
		return i >= 0
	})
	return active
}

// handOff returns once a requested handoff has succeeded. The earlier steps may have left a failback
// due. If that begins first, the node rightly rejects the request, and handOff asks the next active node.
func (w *churn) handOff() {
	poll.UntilNil(w.t, func() error {
		_, err := w.active().Node.Handoff(context.Background(), replication.HandoffRequest{})
		lostToFailback := errors.Is(err, replication.ErrUnderWay) || errors.Is(err, replication.ErrNotActive)
		if err != nil && !lostToFailback {
			w.t.Fatal(err)
		}
		return err
	})
}

func (w *churn) crash() {
	n := w.active()
	n.Kill()
	n.Start()
}

func (w *churn) restart() {
	n := w.active()
	n.Stop()
	n.Start()
}

func (w *churn) reorder() {
	w.reconfigure(func(n *hosttest.ClusterNode) { n.Peers = append(slices.Clone(n.Peers[1:]), n.Peers[0]) })
}

func (w *churn) toggleSync() {
	w.reconfigure(func(n *hosttest.ClusterNode) { n.Options.Sync = !n.Options.Sync })
}

func (w *churn) reconfigure(change func(*hosttest.ClusterNode)) {
	for _, n := range w.nodes {
		change(n)
		n.Node.Reconfigure(n.Settings())
	}
}
