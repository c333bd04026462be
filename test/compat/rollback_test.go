package compat

import (
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestRollingBackAndForthKeepsWhatTheEarlierReleaseDecided(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.Start(t, singleNode(""))
	node := cluster.Nodes[0]
	released := nodetest.Dial(t, node.Addr).Acquire("600", "released")

	node.Stop()
	node.Binary = program
	startAll(cluster)
	c := nodetest.Dial(t, node.Addr)
	c.Release(released, "released")
	c.Acquire("600", "granted")
	want := locksOf(t, node)

	node.Stop()
	node.Binary = ""
	node.Start()
	wantLocks(t, cluster, "after the second upgrade", want)
	wantNoDoubt(t, node)
}

func TestRollingBackKeepsADoubtUntilEitherReleaseEndsIt(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.Start(t, clustertest.Config{Size: 1, Options: "journal fsync"})
	node := cluster.Nodes[0]
	began := stageDoubt(t, cluster)

	node.Binary = program
	checkWaitsInDoubt(t, cluster, began)

	node.Stop()
	node.Binary = ""
	startAll(cluster)
	wantNoDoubt(t, node)
}

func TestRollingRestartOfAWholeClusterKeepsTheLocksWithoutADoubt(t *testing.T) {
	t.Parallel()
	eachOrder(t, func(t *testing.T, from, to string) {
		cluster := clustertest.Start(t, clustertest.Config{Size: 2, Binaries: []string{from, from}, Options: "failback_delay 1h"})
		last, other := cluster.Nodes[0], cluster.Nodes[1]
		activate(t, cluster, other)
		token := nodetest.Dial(t, other.Addr).Acquire("600", "held")
		other.Stop()
		last.Stop()

		last.Binary, other.Binary = to, to
		startAll(cluster)
		wantHeld(t, cluster.Active(), heldLock{"held", token})
		wantNoDoubt(t, cluster.Active())
	})
}

func wantNoDoubt(t *testing.T, node *clustertest.Node) {
	t.Helper()
	poll.Until(t, "the node is not in doubt", func() bool {
		var status struct{ Doubt *struct{} }
		getJSON(t, node, "/lock/status", &status)
		return status.Doubt == nil
	})
}
