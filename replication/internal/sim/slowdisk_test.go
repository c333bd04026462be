package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// countEvents returns how often the nodes log an event from now on. It replaces onLog.
func (o *operated) countEvents() map[string]int {
	counts := make(map[string]int)
	o.onLog = func(_ *host, event string) { counts[event]++ }
	return counts
}

// failSelfCheck gives the node's listener a certificate that has expired.
func (h *host) failSelfCheck() {
	h.proc.node.SetCertificates([]replication.Certificate{{Name: h.name, Served: true, Until: h.wall().Add(-time.Hour)}})
}

func TestSuccessorWritesASmallSnapshotAtOnceIfWritesAreAsSlowAsSyncs(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	b, writes := o.hosts[1], 0
	b.disk.syncTime = 200 * time.Millisecond
	b.onAccess = func(op, name string) {
		if op != "write" {
			return
		}
		if strings.HasPrefix(name, "snapshot") {
			writes++
		}
		b.proc.sleep(b.disk.syncTime)
	}

	began, limit := o.now, 5*time.Second
	o.hosts[0].crash(false)
	o.awaitGrant(b)
	o.must(writes == 1 && o.now-began <= limit, "got %d writes and a pause of %s, want 1 and at most %s", writes, o.now-began, limit)
}

func TestSlowSuccessorDoesNotYieldToANodeThatFailsItsSelfCheck(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync"} {
		o := quietClusterOf(t, mode, 2)
		a, b := o.hosts[0], o.hosts[1]
		b.disk.syncTime = 700 * time.Millisecond
		events := o.countEvents()

		a.failSelfCheck()
		o.runFor(time.Minute)
		o.must(events["became-active"] == 1, "%s: got %d takeovers, want 1", mode, events["became-active"])
		o.awaitGrant(b)
	}
}

func TestSlowSuccessorYieldsPastANodeThatFailsItsSelfCheck(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	a, b, c := o.hosts[0], o.hosts[1], o.hosts[2]
	b.disk.syncTime = 700 * time.Millisecond
	events := o.countEvents()

	a.failSelfCheck()
	o.runFor(time.Minute)
	o.must(events["became-active"] == 2, "got %d takeovers, want 2", events["became-active"])
	o.awaitGrant(c)
}

// slowTakeover crashes the first node, and returns the second as soon as it serves. Only its disk is slow.
func (o *operated) slowTakeover(syncTime time.Duration) *host {
	o.t.Helper()
	b := o.hosts[1]
	b.disk.syncTime = syncTime
	o.hosts[0].crash(false)
	o.await("the slow node takes over", func() bool { return b.proc.serving })
	return b
}

func TestHandoffDropsAGrantThatWaitsForASlowFirstSnapshot(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	c := o.hosts[2]
	c.disk.syncTime = time.Second // So only the operator moves the role.
	b, granted := o.slowTakeover(time.Second), false
	request := wire.Request{Op: wire.OpAcquire, Lease: time.Second, Wait: wire.Try, Key: []byte("jobs/short")}
	o.witness.ask(b, request, func(r *wire.Reply) { granted = r.Kind == wire.KindGranted })

	// From here on, the node completes its journal even as a standby.
	b.onAccess = func(op, name string) {
		if op == "sync" && name == "segment-0" {
			o.after(0, func() { b.requestHandoff(c.addr, time.Hour) })
		}
	}
	o.awaitGrant(c)
	o.runFor(time.Minute)
	o.must(!granted, "the grant has left %s after its lease had ended", b.name)
}

func TestSlowNodeTriesToYieldOnceInAGeneration(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	b, c := o.slowTakeover(1700*time.Millisecond), o.hosts[2]
	events := make(map[string]int)
	o.onLog = func(_ *host, event string) {
		events[event]++
		if event == "disk-slow" && events[event] == 1 {
			c.pause(false)
		}
	}

	o.await("the handoff fails", func() bool { return events["handoff-failed"] > 0 })
	c.resume()
	o.awaitGrant(b)
	o.must(events["disk-slow"] == 1, "got %d attempts to yield, want 1", events["disk-slow"])
}

func TestSlowNodeDoesNotYieldDuringAnOperatorsHandoff(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	b, c := o.slowTakeover(700*time.Millisecond), o.hosts[2]
	events := o.countEvents()

	// The handoff begins before the two syncs that show the disk to be slow have ended, and outlasts them.
	o.runFor(time.Second)
	c.pause(false)
	b.requestHandoff(c.addr, time.Hour)
	o.runFor(o.ft / 2)
	c.resume()
	o.awaitGrant(c)
	o.must(events["disk-slow"] == 0, "the node has announced a second handoff")
}

// A new journal takes several syncs, which together exceed the failure timeout.
func TestSlowDisksOfANewQuorumDoNotCountAsHanging(t *testing.T) {
	t.Parallel()
	o := unstartedCluster(t, "quorum", 3)
	events := o.countEvents()
	for _, h := range o.hosts {
		h.disk.syncTime = o.ft * 8 / 10
	}

	o.boot()
	o.runFor(startSyncs * o.ft)
	o.awaitGrant(o.hosts[0])
	o.must(events["disk-stalled"] == 0, "a node has reported that its disk hangs")
}

func TestVoterForgetsAHangOnceItsDiskAnswers(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "quorum")
	a, b := o.hosts[0], o.hosts[1]
	b.setHanging(true)
	o.awaitGrant(a)
	o.await("the disk is reported", func() bool { return b.proc.node.Status().Journal.Stalled })
	b.setHanging(false)
	o.runFor(o.ft)

	b.disk.syncTime = o.ft / 4
	o.awaitGrant(a)
	o.runFor(o.ft / 8)
	o.must(!b.proc.node.Status().Journal.Stalled, "the next write counts as hanging too")
}

// The recovery saves its doubt first. That takes two syncs, which together exceed the failure timeout.
func TestSlowManifestBeforeARecoveredJournalDoesNotCountAsHanging(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "quorum")
	a := o.hosts[0]
	o.hosts[1].crash(false)
	o.hosts[2].crash(false)
	o.runFor(3 * o.ft)
	a.disk.syncTime = o.ft * 8 / 10
	events := o.countEvents()

	err := o.recoverAt(a)
	o.must(err == nil, "the recovery has failed: %v", err)
	o.runFor(startSyncs * o.ft)
	o.awaitGrant(a)
	o.must(events["disk-stalled"] == 0, "the node has reported that its disk hangs")
}
