package compat

import (
	"os"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// forYears is a lease that outlasts the record, in seconds. A merge drops a lock whose lease has ended.
const forYears = "2000000000"

// stageUnfinishedMerge makes two nodes of a cluster active, each by itself, and grants a lock at the second.
func stageUnfinishedMerge(t *testing.T, cluster *clustertest.Cluster) string {
	first, rival := cluster.Nodes[0], cluster.Nodes[1]
	activate(t, cluster, first)
	rival.Stop()
	first.Stop()
	serveAlone := func(node *clustertest.Node) {
		node.Write(cluster.Config(node, node.Addr))
		node.Start()
		awaitReply(t, node, "A 0.001 try probe", "A ")
	}
	serveAlone(first)
	first.Kill() // The rival would wait for a former peer that listens.
	serveAlone(rival)
	return nodetest.Dial(t, rival.Addr).Acquire(forYears, "rival")
}

func checkFinishesTheMerge(t *testing.T, cluster *clustertest.Cluster, token string) {
	startAll(cluster)
	wantHeld(t, cluster.Active(), heldLock{"rival", token})
}

// stageStoppedCluster stops the standby, and then the active node with its lock.
func stageStoppedCluster(t *testing.T, cluster *clustertest.Cluster) string {
	active, standby := cluster.Nodes[0], cluster.Nodes[1]
	activate(t, cluster, active)
	token := nodetest.Dial(t, active.Addr).Acquire("600", "held")
	standby.Stop()
	active.Stop()
	return token
}

// checkWaitsForTheLeftOutPeer starts the standby with a file that lacks the active node, which only its data names.
func checkWaitsForTheLeftOutPeer(t *testing.T, cluster *clustertest.Cluster, token string) {
	active, standby := cluster.Nodes[0], cluster.Nodes[1]
	active.Start()
	awaitReply(t, active, "A 0.001 try probe", "A ")
	standby.Write(cluster.Config(standby, standby.Addr))
	standby.Start()
	awaitInStatus(t, standby, "its peers list lacks a node of its cluster that still runs")
	wantNoGrant(t, standby)
	wantHeld(t, active, heldLock{"held", token})
}

// stageHandOver stops the active node, and then its successor, which has granted a lock meanwhile.
func stageHandOver(t *testing.T, cluster *clustertest.Cluster) string {
	first, successor := cluster.Nodes[0], cluster.Nodes[1]
	activate(t, cluster, first)
	first.Stop()
	cluster.AwaitActive(successor)
	token := nodetest.Dial(t, successor.Addr).Acquire("600", "held")
	successor.Stop()
	return token
}

func checkWaitsForTheSuccessor(t *testing.T, cluster *clustertest.Cluster, token string) {
	first, successor := cluster.Nodes[0], cluster.Nodes[1]
	first.Start()
	awaitInStatus(t, first, "to serve without their locks")
	wantNoGrant(t, first)

	successor.Start()
	cluster.AwaitInSync()
	wantHeld(t, cluster.Active(), heldLock{"held", token})
}

// stageOutdatedJournal kills the active node, and releases one of its two locks at the successor.
func stageOutdatedJournal(t *testing.T, cluster *clustertest.Cluster) string {
	first, successor := cluster.Nodes[0], cluster.Nodes[1]
	activate(t, cluster, first)
	c := nodetest.Dial(t, first.Addr)
	held := c.Acquire(forYears, "held")
	released := c.Acquire(forYears, "released")
	first.Kill()
	cluster.AwaitActive(successor)
	nodetest.Dial(t, successor.Addr).Release(released, "released")
	successor.Stop()
	return held
}

func checkKeepsTheRelease(t *testing.T, cluster *clustertest.Cluster, token string) {
	startAll(cluster)
	wantHeld(t, cluster.Active(), heldLock{"held", token})
	nodetest.Dial(t, cluster.Active().Addr).ExpectHolder(nodetest.Free, "released")
}

// stageLostLog deletes the log of the first voter.
func stageLostLog(t *testing.T, cluster *clustertest.Cluster) string {
	token := nodetest.Dial(t, cluster.Active().Addr).Acquire("600", "held")
	for _, node := range cluster.Nodes {
		node.Stop()
	}
	for _, name := range []string{"snapshot", "segment-0", "segment-1"} {
		if err := os.Remove(journalFile(cluster.Nodes[0], name)); err != nil {
			t.Fatal(err)
		}
	}
	return token
}

// checkDoesNotServeAlone starts that voter alone, in a mode in which it would become active.
func checkDoesNotServeAlone(t *testing.T, cluster *clustertest.Cluster, token string) {
	voter := cluster.Nodes[0]
	writeMode(cluster, voter, "quorum", "sync")
	voter.Start()
	awaitInStatus(t, voter, `"majority":false`)
	wantNoGrant(t, voter)

	for _, node := range cluster.Others(voter) {
		node.Start()
	}
	cluster.AwaitInSync()
	wantHeld(t, cluster.Active(), heldLock{"held", token})
}

// stageMissedEnd ends the quorum, and gives the last node its data from before the end.
func stageMissedEnd(t *testing.T, cluster *clustertest.Cluster) string {
	first, last := cluster.Nodes[0], cluster.Nodes[2]
	beforeEnd := t.TempDir()
	last.Stop()
	replaceDir(t, beforeEnd, last.DataDir())
	last.Start()
	cluster.AwaitInSync()

	switchMode(cluster, "quorum", "sync")
	activate(t, cluster, first)
	token := nodetest.Dial(t, first.Addr).Acquire("600", "held")
	last.Stop()
	cluster.Nodes[1].Stop()
	first.Stop()
	replaceDir(t, last.DataDir(), beforeEnd)
	return token
}

// checkLeavesTheEndedQuorum keeps the last node configured for a quorum, so that only the news of the
// end can make it follow the others.
func checkLeavesTheEndedQuorum(t *testing.T, cluster *clustertest.Cluster, token string) {
	for _, node := range cluster.Nodes[:2] {
		writeMode(cluster, node, "quorum", "sync")
	}
	startAll(cluster)
	wantHeld(t, cluster.Active(), heldLock{"held", token})
}

func TestRollingHandoffPassesOnTheDoubtAndTheLastGrants(t *testing.T) {
	t.Parallel()
	eachOrder(t, func(t *testing.T, from, to string) {
		cluster := clustertest.New(t, clustertest.Config{
			Size: 2, Binaries: []string{from, to}, Options: "monitor job\nfailback_delay 1h",
		})
		first, second := cluster.Nodes[0], cluster.Nodes[1]
		first.Start()
		awaitReply(t, first, "A 0.001 try probe", "A ")
		loseJournal(t, first)
		first.Start()
		awaitReply(t, first, "A 0.001 try probe", "A ")
		began, _ := awaitDoubt(t, first)
		granted := runJob(t, first)

		second.Start()
		activate(t, cluster, second)
		wantDoubtSince(t, second, began)
		wantLastGrant(t, second, granted)
	})
}
