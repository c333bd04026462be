package quorum_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestQuorumKeepsLocksThroughFailoverAndFailback(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartQuorum(t, 3)
		h := hosttest.HoldLocks(t, nodes, 200) // Enough for several compactions.
		nodes[0].LosePower()
		hosttest.AwaitSettled(t, nodes[1], nodes[2])
		h.Acquire()
		nodes[0].Start()
		hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
		h.Acquire()
		for _, n := range nodes {
			h.ExpectHeldAt(n)
		}
	})
}

func TestQuorumKeepsLocksWhenAllNodesLosePower(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartQuorum(t, 3)
		h := hosttest.HoldLocks(t, nodes, 100)
		for _, n := range nodes {
			n.LosePower()
		}
		hosttest.StartAll(t, nodes[1:])
		h.Acquire()
		h.ExpectHeldAt(nodes[1])
	})
}

func TestQuorumHandsOffAtPlannedStop(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartQuorum(t, 3)
		h := hosttest.HoldLocks(t, nodes, 3)
		stopped := nodes[0].Node
		nodes[0].Stop()
		if got := stopped.Status().Moves.Handoffs.Count; got == 0 {
			t.Error("the node stopped without a handoff")
		}
		hosttest.AwaitSettled(t, nodes[1], nodes[2])
		h.ExpectHeldAt(nodes[1])
	})
}

func TestNodeThatLostItsDiskCatchesUpBeforeItVotes(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartQuorum(t, 3)
		h := hosttest.HoldLocks(t, nodes, 50)
		nodes[0].LoseDisk()
		nodes[0].Start()
		hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
		nodes[0].AwaitVoters(3)
		h.Acquire()
		h.ExpectHeldAt(nodes[0])
	})
}

func TestTwoEmptyNodesAreNoMajorityUntilRecovery(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartQuorum(t, 3)
		h := hosttest.HoldLocks(t, nodes, 5)
		if _, err := nodes[2].Node.Recover(replication.RecoveryRequest{}); !errors.Is(err, replication.ErrCannotRecover) {
			t.Errorf("recovery beside an active node: got %v, want ErrCannotRecover", err)
		}
		h.ExpectHeldAt(nodes[2])
		for _, n := range nodes[:2] {
			n.LoseDisk()
		}
		for _, n := range nodes[:2] {
			n.Start()
		}
		for _, n := range nodes {
			n.AwaitStatus("has no majority", func(s replication.Status) bool {
				return len(s.Linked) == 2 && !s.Quorum.Majority && s.Quorum.Trouble != ""
			})
			n.Caller().Expect("A 10 try other", "E A not-ready other")
		}
		for _, dryRun := range []bool{true, false} {
			r, err := nodes[2].Node.Recover(replication.RecoveryRequest{DryRun: dryRun})
			if err != nil || r.Held != 5 || !slices.Equal(r.Gone, nodes[0].Peers[:2]) || r.LastContact.IsZero() {
				t.Fatalf("dry run %t: got %+v, %v; want 5 locks and the first two nodes", dryRun, r, err)
			}
		}
		hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
		h.Acquire()
		h.ExpectHeldAt(nodes[0])
	})
}

func TestReloadsAddAndRemoveVoters(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewJournaledCluster(t, 4, hosttest.WithQuorum)
		all := nodes[0].Peers
		setPeers := func(peers []string, nodes ...*hosttest.ClusterNode) {
			for _, n := range nodes {
				if n.Peers = peers; n.Node != nil {
					n.MustReload()
				}
			}
		}
		setPeers(all[:3], nodes[:3]...)
		hosttest.StartAll(t, nodes[:3])
		h := hosttest.HoldLocks(t, nodes, 50)
		setPeers(all, nodes[:3]...)
		nodes[3].Start()
		nodes[3].AwaitVoters(4)
		h.ExpectHeldAt(nodes[3])
		nodes[1].Stop()
		setPeers([]string{all[0], all[2], all[3]}, nodes[0], nodes[2], nodes[3])
		nodes[3].AwaitVoters(3)
		nodes[2].Kill()
		h.Acquire()
	})
}
