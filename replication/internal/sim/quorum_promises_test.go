package sim

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

func TestOnlyTheMajorityOfASplitQuorumGrants(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, b := o.hosts[0], o.hosts[1]
	o.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: time.Hour, variant: 1}, a, nil)
	o.runFor(2 * o.ft)

	o.wantNoService(a)
	o.wantAllLocksAt(b)
	o.hold(b)
	o.finish()
}

func TestQuorumReplacesALeaderWhoseDiskHangs(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, b := o.hosts[0], o.hosts[1]
	o.hold(a)
	a.setHanging(true)

	o.await("another node is elected", func() bool { return b.proc.serving })
	o.wantAllLocksAt(b)
	a.setHanging(false)
	o.finish()
}

func TestFailoverOfAnIdleQuorumAddsAtMostASecondToALease(t *testing.T) {
	t.Parallel()
	const lease, idle, slack = 100 * time.Second, 19900 * time.Millisecond, 200 * time.Millisecond
	w := settledQuorum(1, 0)
	for _, h := range w.hosts {
		h.options.MaxLease = lease
		h.reconfigure()
	}
	w.ask(t, "A 100 0 jobs/live")
	w.runFor(idle)

	w.hosts[0].crash(false)
	w.awaitActive()
	live, _, _ := w.active().proc.node.Lock("jobs/live")
	if added := live.Left - (lease - idle); added < -slack || added > time.Second+slack {
		t.Errorf("the failover has added %s to the lease, want up to a second", added)
	}
}

func TestRecoveryPutsTokensAMinuteAheadOfTheClock(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a := o.hosts[0]
	o.runFor(20 * time.Second) // The log's generation falls behind the clock.
	o.hosts[1].crash(false)
	o.hosts[2].crash(false)

	least := oplog.ClockGeneration(a.proc.node.Parts().Env.Wall().Add(time.Minute))
	o.await("the recovery is accepted", func() bool { return voters(a) == 1 || o.recoverAt(a) == nil })
	o.wantAllLocksAt(a)
	got := a.proc.node.Status().Generation
	o.must(got >= least, "the generation is %d, want at least %d", got, least)
}
