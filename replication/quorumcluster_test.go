package replication

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
)

func withQuorum(o *Options) { o.Quorum = true }

// newJournaledCluster returns nodes with journals that are not started.
func newJournaledCluster(t *testing.T, size int, change func(*Options)) []*clusterNode {
	nodes := newCluster(t, size, change)
	for _, n := range nodes {
		n.journal, n.smallJournal = new(memdisk.Dir), 4<<10
	}
	return nodes
}

// startQuorum starts a quorum and waits until the first node is active and the others are in sync.
func startQuorum(t *testing.T, size int) []*clusterNode {
	t.Helper()
	return startAll(t, newJournaledCluster(t, size, withQuorum))
}

func startAll(t *testing.T, nodes []*clusterNode) []*clusterNode {
	t.Helper()
	for _, n := range nodes {
		n.start()
	}
	awaitSettled(t, nodes[0], nodes[1:]...)
	return nodes
}

func (n *clusterNode) disk() *memdisk.Dir { return n.journal.(*memdisk.Dir) }

// losePower kills the node, and drops everything that it has not synced.
func (n *clusterNode) losePower() {
	n.kill()
	n.disk().LosePower(func() bool { return false })
}

func (n *clusterNode) loseDisk() {
	n.kill()
	n.journal, n.storage = new(memdisk.Dir), newFakeStorage()
}

// reload applies the node's settings as the plugin does.
func (n *clusterNode) reload() error {
	err := n.node.CheckReload(n.settings())
	if err == nil {
		n.node.Reconfigure(n.settings())
	}
	return err
}

func (n *clusterNode) mustReload() {
	n.t.Helper()
	if err := n.reload(); err != nil {
		n.t.Fatal(err)
	}
}

// awaitStatus waits until the node's status meets a condition, and returns that status.
func (n *clusterNode) awaitStatus(what string, is func(Status) bool) (s Status) {
	n.t.Helper()
	nodetest.Eventually(n.t, n.addr+" "+what, func() bool {
		s = n.node.Status()
		return is(s)
	})
	return s
}

func (n *clusterNode) awaitVoters(count int) {
	n.t.Helper()
	n.awaitStatus(fmt.Sprintf("has %d voters, all reachable", count), func(s Status) bool {
		return s.Quorum != nil && s.Quorum.Voters == count && s.Quorum.Reachable == count
	})
}

// holder holds locks through a client, which finds the active node.
type holder struct {
	t      *testing.T
	client *client.Client
	locks  []*client.Lock
}

func holdLocks(t *testing.T, nodes []*clusterNode, count int) *holder {
	t.Helper()
	h := &holder{t: t, client: newLockClient(t, nodes)}
	for range count {
		h.acquire()
	}
	return h
}

// acquire takes another key, and checks that its token is the greatest so far.
func (h *holder) acquire() {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), 20*time.Second)
	defer cancel()
	lock, err := h.client.Acquire(ctx, fmt.Sprint("key/", len(h.locks)), client.WithLease(time.Hour))
	if err != nil {
		h.t.Fatal(err)
	}
	if last := len(h.locks) - 1; last >= 0 && lock.Token() <= h.locks[last].Token() {
		h.t.Errorf("got token %d after %d", lock.Token(), h.locks[last].Token())
	}
	h.locks = append(h.locks, lock)
}

// expectHeldAt waits until a node has exactly the holder's locks.
func (h *holder) expectHeldAt(n *clusterNode) {
	h.t.Helper()
	nodetest.Eventually(h.t, fmt.Sprintf("%s has all %d locks", n.addr, len(h.locks)), func() bool {
		return n.node.Stats().Held == len(h.locks) && !slices.ContainsFunc(h.locks, func(l *client.Lock) bool {
			held, _, _ := n.node.Lock(l.Key())
			return held.Token != l.Token()
		})
	})
}
