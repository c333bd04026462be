package replication

import (
	"errors"
	"slices"
	"testing"
)

func TestQuorumKeepsLocksThroughFailoverAndFailback(t *testing.T) {
	t.Parallel()
	nodes := startQuorum(t, 3)
	h := holdLocks(t, nodes, 200) // Enough for several compactions.
	nodes[0].losePower()
	awaitSettled(t, nodes[1], nodes[2])
	h.acquire()
	nodes[0].start()
	awaitSettled(t, nodes[0], nodes[1:]...)
	h.acquire()
	for _, n := range nodes {
		h.expectHeldAt(n)
	}
}

func TestQuorumKeepsLocksWhenAllNodesLosePower(t *testing.T) {
	t.Parallel()
	nodes := startQuorum(t, 3)
	h := holdLocks(t, nodes, 100)
	for _, n := range nodes {
		n.losePower()
	}
	startAll(t, nodes[1:])
	h.acquire()
	h.expectHeldAt(nodes[1])
}

func TestQuorumHandsOffAtPlannedStop(t *testing.T) {
	t.Parallel()
	nodes := startQuorum(t, 3)
	h := holdLocks(t, nodes, 3)
	stopped := nodes[0].node
	nodes[0].stop()
	if got := stopped.Status().Moves.Handoffs.Count; got == 0 {
		t.Error("the node stopped without a handoff")
	}
	awaitSettled(t, nodes[1], nodes[2])
	h.expectHeldAt(nodes[1])
}

func TestNodeThatLostItsDiskCatchesUpBeforeItVotes(t *testing.T) {
	t.Parallel()
	nodes := startQuorum(t, 3)
	h := holdLocks(t, nodes, 50)
	nodes[0].loseDisk()
	nodes[0].start()
	awaitSettled(t, nodes[0], nodes[1:]...)
	nodes[0].awaitVoters(3)
	h.acquire()
	h.expectHeldAt(nodes[0])
}

func TestTwoEmptyNodesAreNoMajorityUntilRecovery(t *testing.T) {
	t.Parallel()
	nodes := startQuorum(t, 3)
	h := holdLocks(t, nodes, 5)
	if _, err := nodes[2].node.Recover(RecoveryRequest{}); !errors.Is(err, ErrCannotRecover) {
		t.Errorf("recovery beside an active node: got %v, want ErrCannotRecover", err)
	}
	h.expectHeldAt(nodes[2])
	for _, n := range nodes[:2] {
		n.loseDisk()
	}
	for _, n := range nodes[:2] {
		n.start()
	}
	for _, n := range nodes {
		n.awaitStatus("has no majority", func(s Status) bool { return len(s.Linked) == 2 && !s.Quorum.Majority && s.Quorum.Trouble != "" })
		n.caller().Expect("A 10 try other", "E A not-ready other")
	}
	for _, dryRun := range []bool{true, false} {
		r, err := nodes[2].node.Recover(RecoveryRequest{DryRun: dryRun})
		if err != nil || r.Held != 5 || !slices.Equal(r.Gone, nodes[0].peers[:2]) || r.LastContact.IsZero() {
			t.Fatalf("dry run %t: got %+v, %v; want 5 locks and the first two nodes", dryRun, r, err)
		}
	}
	awaitSettled(t, nodes[0], nodes[1:]...)
	h.acquire()
	h.expectHeldAt(nodes[0])
}

func TestRunningClusterSwitchesBetweenModes(t *testing.T) {
	t.Parallel()
	nodes := startAll(t, newJournaledCluster(t, 3, nil))
	h := holdLocks(t, nodes, 20)
	for _, mode := range []string{"quorum", "sync", "quorum", "async"} {
		for _, n := range nodes {
			n.options.Sync, n.options.Quorum = mode == "sync", mode == "quorum"
			n.mustReload()
			h.acquire()
		}
		for _, n := range nodes {
			n.awaitStatus("runs "+mode, func(s Status) bool { return s.Replication == mode && s.Switching == "" })
		}
		awaitSettled(t, nodes[0], nodes[1:]...)
		h.acquire()
		for _, n := range nodes {
			h.expectHeldAt(n)
		}
	}
}

// A rolling update waits for each restarted node, and relies on it while the next one is down.
func TestNodeRestartedIntoQuorumKeepsACopyUntilTheSwitch(t *testing.T) {
	t.Parallel()
	nodes := startAll(t, newJournaledCluster(t, 3, nil))
	h := holdLocks(t, nodes, 5)
	for _, n := range slices.Backward(nodes) {
		n.stop()
		h.acquire()
		n.options.Quorum = true
		n.start()
		awaitSettled(t, nodes[0], nodes[1:]...)
		h.expectHeldAt(n)
	}
	nodes[0].awaitVoters(3)
}

func TestReloadsAddAndRemoveVoters(t *testing.T) {
	t.Parallel()
	nodes := newJournaledCluster(t, 4, withQuorum)
	all := nodes[0].peers
	setPeers := func(peers []string, nodes ...*clusterNode) {
		for _, n := range nodes {
			if n.peers = peers; n.node != nil {
				n.mustReload()
			}
		}
	}
	setPeers(all[:3], nodes[:3]...)
	startAll(t, nodes[:3])
	h := holdLocks(t, nodes, 50)
	setPeers(all, nodes[:3]...)
	nodes[3].start()
	nodes[3].awaitVoters(4)
	h.expectHeldAt(nodes[3])
	nodes[1].stop()
	setPeers([]string{all[0], all[2], all[3]}, nodes[0], nodes[2], nodes[3])
	nodes[3].awaitVoters(3)
	nodes[2].kill()
	h.acquire()
}
