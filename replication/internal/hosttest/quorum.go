package hosttest

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
)

func WithQuorum(o *replication.Options) { o.Quorum = true }

// NewJournaledCluster returns nodes with journals that are not started.
func NewJournaledCluster(t *testing.T, size int, change func(*replication.Options)) []*ClusterNode {
	nodes := NewCluster(t, size, change)
	for _, n := range nodes {
		n.Journal, n.SmallJournal = new(memdisk.Dir), 4<<10
	}
	return nodes
}

// StartQuorum starts a quorum and waits until the first node is active and the others are in sync.
func StartQuorum(t *testing.T, size int) []*ClusterNode {
	t.Helper()
	return StartAll(t, NewJournaledCluster(t, size, WithQuorum))
}

func StartAll(t *testing.T, nodes []*ClusterNode) []*ClusterNode {
	t.Helper()
	for _, n := range nodes {
		n.Start()
	}
	AwaitSettled(t, nodes[0], nodes[1:]...)
	return nodes
}

func (n *ClusterNode) disk() *memdisk.Dir { return n.Journal.(*memdisk.Dir) }

// LosePower kills the node, and drops everything that it has not synced.
func (n *ClusterNode) LosePower() {
	n.Kill()
	n.disk().LosePower(func() bool { return false })
}

func (n *ClusterNode) LoseDisk() {
	n.Kill()
	n.Journal, n.Storage = new(memdisk.Dir), new(memstorage.Storage)
}

// Reload applies the node's settings as the plugin does.
func (n *ClusterNode) Reload() error {
	err := n.Node.CheckReload(n.Settings())
	if err == nil {
		n.Node.Reconfigure(n.Settings())
	}
	return err
}

func (n *ClusterNode) MustReload() {
	n.T.Helper()
	if err := n.Reload(); err != nil {
		n.T.Fatal(err)
	}
}

// AwaitStatus waits until the node's status meets a condition, and returns that status.
func (n *ClusterNode) AwaitStatus(what string, is func(replication.Status) bool) (s replication.Status) {
	n.T.Helper()
	poll.Until(n.T, n.Addr+" "+what, func() bool {
		s = n.Node.Status()
		return is(s)
	})
	return s
}

func (n *ClusterNode) AwaitVoters(count int) {
	n.T.Helper()
	n.AwaitStatus(fmt.Sprintf("has %d voters, all reachable", count), func(s replication.Status) bool {
		return s.Quorum != nil && s.Quorum.Voters == count && s.Quorum.Reachable == count
	})
}
