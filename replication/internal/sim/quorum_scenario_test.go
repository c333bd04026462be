package sim

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/test/effort"
)

// These tests script situations of a quorum that random faults rarely reach. All checks of a quorum run apply.

// settledQuorum returns a cluster of three nodes without faults.
func settledQuorum(seed uint64, clients int) *world {
	p := newQuorumPlan(seed)
	p.sizes = env.Sizes{}
	p.class, p.options.Quorum, p.faults, p.nodes, p.spares, p.clients = quorumWild, true, nil, 3, 0, clients
	p.smallJournal, p.thinkTime = 500, 50*time.Millisecond
	w := newWorld(p, true)
	w.checkHistory = linearizable
	w.boot()
	w.settle("start")
	return w
}

// finishScenario checks that the cluster recovers once all faults are repaired.
func finishScenario(t *testing.T, w *world) {
	t.Helper()
	w.heal()
	w.settle("after the faults")
	w.runFor(2 * w.plan.options.FailureTimeout)
	w.checkHistories()
	if w.checkReplies(); w.failure != nil {
		t.Fatalf("%v\n%s", w.failure, tail(w.trace))
	}
}

func (w *world) awaitActive() {
	w.until("one-active", 10*w.plan.options.FailureTimeout, func() string {
		if w.active() == nil {
			return "no node is active"
		}
		return ""
	})
}

func TestTwoEmptyNodesFoundNoQuorum(t *testing.T) {
	t.Parallel()
	w := settledQuorum(1, 3)
	w.hosts[2].crash(false)
	for _, h := range w.hosts[:2] {
		h.crash(false)
		h.disk.wipe()
		h.boot()
	}
	if w.runFor(10 * w.plan.options.FailureTimeout); w.active() != nil || w.failure != nil {
		t.Errorf("a node without the locks has become active (%v)", w.failure)
	}
}

// An idle cluster writes no further entry that would take the commit index to the disk.
func TestRestartedNodesRememberNewVoter(t *testing.T) {
	t.Parallel()
	w := settledQuorum(1, 0)
	lost := raftID(w.hosts[1])
	w.hosts[1].crash(false)
	w.hosts[1].disk.wipe()
	w.hosts[1].boot()
	w.settle("after the lost disk")
	w.runFor(w.plan.options.FailureTimeout)
	if raftID(w.hosts[1]) == lost {
		t.Errorf("the node has the Raft ID %d again, although it has forgotten its votes", lost)
	}
	for _, h := range w.hosts {
		h.crash(false)
	}
	w.hosts[1].boot()
	w.hosts[2].boot()
	w.awaitActive()
	finishScenario(t, w)
}

func TestLeaderIsCutOffDuringCompaction(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for seed := range effort.Of[uint64](4, 32) {
		w := settledQuorum(seed+1, 6)
		leader, ft, cut := w.hosts[0], w.plan.options.FailureTimeout, false
		leader.onAccess = func(op, name string) {
			if op == "open" && name == "snapshot.new" && !cut {
				cut, leader.diskBusyUntil = true, w.now+ft/2
				w.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: 3 * ft, variant: 1}, leader, nil)
			}
		}
		w.until("no-stall", time.Minute, func() string {
			if !cut {
				return "the leader has not compacted its journal"
			}
			return ""
		})
		w.runFor(3 * ft)
		finishScenario(t, w)
	}
}

func TestLeaderIsPausedBeforeItReadsAcknowledgements(t *testing.T) {
	t.Parallel()
	for seed := range effort.Of[uint64](4, 32) {
		w := settledQuorum(seed+1, 3)
		ft := w.plan.options.FailureTimeout
		w.runFor(ft)
		w.traps = []trap{{targetAppend, afterFrame, pauseSender, 3 * ft}}
		w.runFor(5 * ft)
		finishScenario(t, w)
	}
}

// The leader still hears its peers for a while, so it does not know of its successor.
func TestDeposedLeaderAnswersNoQuery(t *testing.T) {
	t.Parallel()
	w := settledQuorum(1, 1)
	ft := w.plan.options.FailureTimeout
	w.runFor(ft)
	w.windDown()
	c := w.newClient(0)
	c.tagged, c.target = true, 0
	w.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: 3 * ft}, w.hosts[0], nil)
	for range 30 {
		c.start(&call{op: wire.OpQuery})
		w.runFor(ft / 10)
	}
	finishScenario(t, w)
}

// The clients are still connected when the gate opens for the rounds of the next term.
func TestLeaderIsElectedAgainWhileClientsWait(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		w := settledQuorum(seed+1, 6)
		ft := w.plan.options.FailureTimeout
		w.runFor(ft)
		for _, h := range w.hosts[1:] {
			h.pause(false)
		}
		w.runFor(ft * 5 / 4)
		finishScenario(t, w)
	}
}

// The backlog needs several heartbeats to cross the link, and each of them makes Raft probe again.
func TestFollowerCatchesUpOverSlowLink(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for seed := range uint64(8) {
		w := settledQuorum(seed+1, 6)
		ft := w.plan.options.FailureTimeout
		w.net.bandwidth = 4000 / ft.Seconds()
		w.hosts[2].crash(false)
		w.runFor(20 * ft)
		w.hosts[2].boot()
		finishScenario(t, w)
	}
}
