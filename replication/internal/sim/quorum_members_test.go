package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/effort"
)

// These tests give the nodes of a quorum configurations that differ from their logs.

// operated is a settled quorum in which a client holds a key for an hour.
type operated struct {
	*world
	t      *testing.T
	ft     time.Duration
	tokens []uint64
}

func newOperated(t *testing.T, seed uint64, nodes, spares int) *operated {
	t.Helper()
	effort.SkipIfQuick(t)
	p := newQuorumPlan(seed)
	p.class, p.options.Quorum, p.faults, p.nodes, p.spares, p.clients = quorumWild, true, nil, nodes, spares, 1
	p.thinkTime, p.disruption, p.clientPauses, p.nodeDrift, p.bandwidth = 400*time.Millisecond, 0, false, false, 10e6
	o := &operated{world: newWorld(p, true), t: t, ft: p.options.FailureTimeout}
	o.checkHistory = linearizable
	o.boot()
	o.settle("start")
	o.runFor(o.ft)
	o.windDown()
	o.hold(o.hosts[0])
	return o
}

func (o *operated) must(ok bool, format string, args ...any) {
	o.t.Helper()
	if o.failure != nil || !ok {
		o.traceNodes()
		o.t.Fatalf("seed %d: %s (%v)\n%s", o.plan.seed, fmt.Sprintf(format, args...), o.failure, tail(o.trace))
	}
}

func (o *operated) await(what string, done func() bool) {
	o.t.Helper()
	for end := o.now + 20*o.ft; o.now < end && o.failure == nil && !done(); {
		o.runFor(time.Millisecond)
	}
	o.must(done(), "timed out waiting until %s", what)
}

// hold acquires another key at a node, and checks that its token is the greatest.
func (o *operated) hold(at *host) {
	o.t.Helper()
	o.await("a node is active", func() bool { return o.active() != nil })
	c, before := o.newClient(0), len(o.tokens)
	c.target = at.index
	c.start(&call{op: wire.OpAcquire, key: workloadKeys + before, lease: time.Hour, forever: true}).onDone(func(_ *call, result outcome, r *wire.Reply) {
		if result == outcomeDone {
			o.tokens = append(o.tokens, r.Token)
		}
	})
	o.await("the key is granted", func() bool { return len(o.tokens) > before })
	o.must(slices.IsSorted(o.tokens), "the tokens %v do not grow", o.tokens)
}

func (o *operated) wantAllLocksAt(h *host) {
	o.t.Helper()
	o.await(h.name+" serves", func() bool { return h.proc != nil && h.proc.serving })
	missing := slices.Clone(o.tokens)
	h.proc.node.Walk(func(held *lockcore.Held) {
		missing = slices.DeleteFunc(missing, func(token uint64) bool { return token == held.Token })
	}, func(*lockcore.Waiting) {})
	o.must(len(missing) == 0, "%s lacks the tokens %v", h.name, missing)
}

// finish checks that the cluster settles with all locks, and grants a greater token.
func (o *operated) finish() {
	o.t.Helper()
	o.heal()
	o.settle("at the end")
	o.wantAllLocksAt(o.hostAt(o.peers[0]))
	o.hold(o.hostAt(o.peers[0]))
	o.checkReplies()
	o.must(true, "at the end")
}

func (o *operated) wantNoService(hosts ...*host) {
	o.t.Helper()
	for end := o.now + 5*o.ft; o.now < end; o.runFor(o.ft / 20) {
		for _, h := range hosts {
			o.must(!h.proc.serving, "%s serves", h.name)
		}
	}
}

func (o *operated) wantTrouble(h *host, part string) {
	o.t.Helper()
	q := h.proc.node.Status().Quorum
	o.must(q != nil && !q.Majority && strings.Contains(q.Trouble, part), "%s reports %+v, want %q", h.name, q, part)
}

func (o *operated) recoverAt(h *host) (err error) {
	h.proc.call(func() { _, err = h.proc.node.Recover(replication.RecoveryRequest{}) })
	return err
}

func (o *operated) setMode(quorum bool, hosts ...*host) {
	for _, h := range hosts {
		h.options.Quorum = quorum
		h.reconfigure()
	}
}

// list makes the hosts the cluster, and returns their addresses. It reloads no node.
func (o *operated) list(hosts ...*host) []string {
	o.peers = nil
	for _, h := range hosts {
		o.peers, h.member = append(o.peers, h.addr), true
	}
	return o.peers
}

func raftID(h *host) uint64 { return readSynced(h.disk.journal).Node }

func voters(h *host) int { return h.proc.node.Status().Quorum.Voters }

func TestWrongConfigurationDoesNotServeAlone(t *testing.T) {
	t.Parallel()
	for _, mistake := range []mistake{noCluster, noPeers, otherMode, shortList} {
		o := newOperated(t, 1, 3, 0)
		h := o.hosts[0]
		h.crash(false)
		o.misconfigure(h, mistake)
		o.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: time.Hour, variant: 1}, h, nil)
		h.boot()
		o.wantNoService(h)
		if mistake == noCluster || mistake == noPeers {
			o.wantTrouble(h, "its configuration lists no peers")
		}
		o.hold(o.hosts[1])
		o.correct(h)
		o.finish()
	}
}

// Two of five nodes list only each other, so each sees all its peers configured for another mode.
func TestMinorityWithShortListDoesNotLeaveQuorum(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 5, 0)
	pair := o.hosts[3:]
	for _, h := range o.hosts {
		h.crash(false)
	}
	for _, h := range pair {
		h.peers, h.options.Quorum = o.peers[3:], false
		h.boot()
	}
	o.wantNoService(pair...)
	for _, h := range pair {
		o.correct(h)
	}
	o.finish()
}

func TestNodesThatEachListNoPeersStayInQuorum(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	for _, h := range o.hosts {
		h.crash(false)
		o.misconfigure(h, noPeers)
		h.boot()
	}
	o.runFor(5 * o.ft)
	for _, h := range o.hosts {
		o.must(h.proc.node.Status().Replication == "quorum" && voters(h) == 3, "%s has left the quorum", h.name)
		o.correct(h)
	}
	o.finish()
}

// The follower is killed before it learns that its last entry was committed.
func TestRecoveryWithoutClusterKeepsEveryGrant(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	h := o.hosts[1]
	o.hosts[2].crash(false)
	o.hold(o.hosts[0])
	o.hosts[0].crash(false)
	h.crash(false)
	o.misconfigure(h, noCluster)
	h.boot()
	o.wantNoService(h)
	o.must(o.recoverAt(h) == nil, "the recovery is refused")
	o.await("it is a single node", func() bool { return h.proc.node.Status().Quorum == nil })
	o.wantAllLocksAt(h)
	o.hold(h)
	o.runFor(o.ft)
	h.crash(false)
	h.boot()
	o.wantAllLocksAt(h)
}

func TestRecoveredNodeIsReloadedAsSingleNode(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	h := o.hosts[0]
	o.hosts[1].crash(false)
	o.hosts[2].crash(false)
	o.await("the recovery is accepted", func() bool { return voters(h) == 1 || o.recoverAt(h) == nil })
	o.misconfigure(h, noCluster)
	h.reconfigure()
	o.await("it is a single node", func() bool { return h.proc.node.Status().Quorum == nil })
	o.wantAllLocksAt(h)
}

func TestNodeBetweenOldAndRecoveredLeaderJoinsOnce(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	old, recovered, between := o.hosts[0], o.hosts[1], o.hosts[2]
	o.plan.class = quorumRecovery
	o.partition(time.Hour, &recovered.machine, &old.machine, true)
	o.partition(4*o.ft, &recovered.machine, &between.machine, true)
	o.runFor(2 * o.ft)
	o.must(o.recoverAt(recovered) == nil, "the recovery is refused")
	o.await("it has joined the recovered node", func() bool { return voters(recovered) == 2 })
	o.must(o.counts[sometimesRejoined] == 1, "it has joined %d times", o.counts[sometimesRejoined])
	o.finish()
}

func TestInterruptedSwitchHealsWithAllLocks(t *testing.T) {
	t.Parallel()
	for name, goBack := range map[string]func(o *operated, a, b, c *host){
		"by reloads": func(o *operated, a, b, c *host) {
			o.setMode(true, a, b, c)
			o.runFor(2 * o.ft)
			c.boot()
		},
		"by restarts": func(o *operated, a, b, c *host) {
			o.stopAndWait(b)
			o.stopAndWait(a)
			o.setMode(true, a, b, c)
			c.boot()
			o.wantNoService(c)
			a.boot()
			b.boot()
		},
		"after the dead node has returned with the other mode": func(o *operated, a, b, c *host) {
			o.stopAndWait(b)
			o.stopAndWait(a)
			o.setMode(true, a, b)
			a.boot()
			b.boot()
			o.runFor(o.ft)
			c.boot()
			o.wantAllLocksAt(a)
			o.setMode(true, c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOperated(t, 1, 3, 0)
			a, b, c := o.hosts[0], o.hosts[1], o.hosts[2]
			o.setMode(false, b, c)
			o.runFor(o.ft)
			c.crash(true) // The others do not notice at once.
			o.setMode(false, a)
			o.await("the others have left", func() bool { return a.proc.node.Status().Quorum == nil && b.proc.node.Status().Quorum == nil })
			c.powerOn()
			o.hold(a)
			goBack(o, a, b, c)
			o.finish()
		})
	}
}

// A rolling restart on Kubernetes ends with the first node, whose new address the clients learn late.
func TestEndOfQuorumWaitsForTheFailbackDelay(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	first, delay := o.hosts[0], 10*o.ft
	for _, h := range o.hosts {
		h.options.FailbackDelay = delay
	}
	o.setMode(false, o.hosts[1:]...)
	o.stopAndWait(first)
	o.setMode(false, first)
	first.boot()

	for began := o.now; o.now-began < delay; o.runFor(o.ft / 4) {
		o.must(o.active() != first, "the restarted node is active after %v of its failback delay of %v", o.now-began, delay)
	}
	status := o.active().proc.node.Status()
	o.must(strings.Contains(status.Switching, "failback delay of "+first.addr), "the status says %q", status.Switching)
	o.must(first.proc.node.Status().Switching != "", "the standby does not report the pending switch")

	o.await("the quorum has ended", func() bool { return o.active() == first && first.proc.node.Status().Quorum == nil })
	o.wantAllLocksAt(first)
	o.setMode(true, o.hosts...)
	o.finish()
}

// The leader still believes that the others want to leave.
func TestLeaderThatIsCutOffDoesNotLeaveQuorum(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, others := o.hosts[0], o.hosts[1:]
	o.setMode(false, others...)
	o.runFor(o.ft)
	o.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: time.Hour, variant: 1}, a, nil)
	o.setMode(true, others...)
	o.setMode(false, a)
	o.runFor(time.Millisecond)
	o.wantNoService(a)
	o.hold(others[0])
	o.setMode(true, a)
	o.finish()
}

func TestAnyPeersListIsReached(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes, spares int
		list          []int
	}{
		"five to three":                {5, 0, []int{0, 1, 2}},
		"five to three without leader": {5, 0, []int{2, 3, 4}},
		"seven to three":               {7, 0, []int{4, 5, 6}},
		"three to five":                {3, 2, []int{3, 0, 1, 2, 4}},
		"two of three are replaced":    {3, 2, []int{2, 3, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, restart := range effort.Of([]bool{false}, []bool{false, true}) {
				o := newOperated(t, 1, c.nodes, c.spares)
				var listed []*host
				for _, h := range o.hosts {
					h.member = false
				}
				for _, i := range c.list {
					listed = append(listed, o.hosts[i])
				}
				peers := o.list(listed...)
				for _, h := range listed {
					if h.peers = peers; restart {
						o.stopAndWait(h)
					}
					h.reconfigure()
					h.boot()
					o.runFor(o.ft)
				}
				o.await("the listed nodes are the voters", func() bool {
					o.must(o.active() == nil || voters(o.active()) >= 3, "fewer than three nodes vote")
					return o.notWhole() == ""
				})
				o.must(o.counts[sometimesReloadRefused] == 0, "a reload was refused")
				o.finish()
			}
		})
	}
}

func TestListOfLeaderAloneRemovesNoVoter(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 4, 0)
	leader := o.hosts[0]
	leader.peers = o.peers[:3]
	leader.reconfigure()
	o.runFor(5 * o.ft)
	o.must(o.counts[sometimesReloadRefused] == 0 && voters(leader) == 4, "the leader knows %d voters, want 4", voters(leader))
}

func TestRemovedNodeReturnsWithNewID(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 4, 0)
	removed, all := o.hosts[3], o.peers
	old := raftID(removed)
	o.stopAndWait(removed)
	removed.member, o.peers = false, all[:3]
	o.finish()
	o.list(o.hosts...)
	o.finish()
	o.must(raftID(removed) != old, "the node has its old ID")
}

// The others serve without it, so its recovery would give every key a second holder.
func TestRemovedNodeThatStillRunsCannotBeRecovered(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 4, 0)
	removed, rest := o.hosts[3], o.hosts[:3]
	removed.member = false
	peers := o.list(rest...)
	for _, h := range rest {
		h.peers = peers
		h.reconfigure()
	}
	o.await("three nodes vote", func() bool { return o.notWhole() == "" })
	o.runFor(5 * o.ft)
	err := o.recoverAt(removed)
	o.must(err != nil && strings.Contains(err.Error(), "does not list this node"), "the recovery returned %v", err)
	o.wantTrouble(removed, "does not list this node")
	o.finish()
}

// move starts a host with a copy of another's disk.
func (o *operated) move(from, to *host) {
	to.disk.replace(nil, from.disk.journal.Clone())
	to.peers = o.peers
	to.boot()
}

func TestAllAddressesChangeAtOnce(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 3)
	old, moved := o.hosts[:3], o.hosts[3:]
	old[2].crash(false)
	o.hold(old[0])
	for _, h := range old {
		h.crash(false)
		h.member = false
	}
	o.list(moved...)
	for i := range moved {
		o.move(old[i], moved[i])
	}
	o.wantNoService(moved...)
	o.wantTrouble(moved[0], "this node's log belongs to "+old[0].addr)
	err := o.recoverAt(moved[2])
	o.must(err != nil && strings.Contains(err.Error(), "has a longer log"), "the recovery of the node that lags returned %v", err)
	o.must(o.recoverAt(moved[0]) == nil, "the recovery is refused")
	o.plan.class = quorumRecovery
	o.finish()
}

func TestCopiedDataDirectoryMakesNoSecondVoter(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 1)
	a, original, twin := o.hosts[0], o.hosts[1], o.hosts[3]
	a.peers = o.list(o.hosts...)
	a.reconfigure()
	original.crash(false)
	o.hosts[2].crash(false)
	o.runFor(2 * o.ft)
	o.move(original, twin)
	o.wantNoService(a, twin)
	o.wantTrouble(a, "1 of 3 voters are reachable")
	o.must(slices.Contains(a.proc.node.Status().Linked, twin.addr), "the copy has no link")
	o.finish()
	o.must(raftID(twin) != raftID(original), "two nodes have one ID")
}
