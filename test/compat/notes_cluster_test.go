package compat

import (
	"os"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// stageUnfinishedMerge joins two active nodes. It leaves them as if they had crashed when the rival had
// dropped its journal, and the first node did not have the rival's lock yet.
func stageUnfinishedMerge(t *testing.T, cluster *clustertest.Cluster) string {
	first, rival := cluster.Nodes[0], cluster.Nodes[1]
	activate(t, cluster, first)
	rival.Stop()
	first.Stop()
	for _, node := range cluster.Nodes {
		node.Write(cluster.Config(node, node.Addr))
		node.Start()
		awaitReply(t, node, "A 0.001 try probe", "A ")
	}
	token := nodetest.Dial(t, rival.Addr).Acquire("2000000000", "rival") // The lease must last for years.
	beforeMerge := t.TempDir()
	replaceDir(t, beforeMerge, first.DataDir())

	// The note exists only for a moment. A second link to the file that the rival will write keeps it.
	kept := rival.Path("unmerged")
	writeFile(t, kept, "")
	if err := os.Link(kept, journalFile(rival, "unmerged.new")); err != nil {
		t.Fatal(err)
	}
	for _, node := range cluster.Nodes {
		node.Write(cluster.Config(node, cluster.Addrs()...))
		node.Reload()
	}
	poll.Until(t, "the rival has written its note and dropped its journal", func() bool {
		_, err := os.Stat(journalFile(rival, "snapshot"))
		return err != nil && readFile(t, kept) != ""
	})

	rival.Kill()
	first.Kill()
	writeFile(t, journalFile(rival, "unmerged"), readFile(t, kept))
	replaceDir(t, first.DataDir(), beforeMerge)
	return token
}

func checkFinishesTheMerge(t *testing.T, cluster *clustertest.Cluster, token string) {
	startAll(cluster)
	wantHeld(t, cluster.Active(), heldLock{"rival", token})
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
	eachRelease(t, since("0.3"), func(t *testing.T, r *release) {
		eachOrder(t, r, func(t *testing.T, from, to string) {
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
	})
}
