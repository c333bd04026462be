package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// These tests disturb a deposed leader while it reloads its tables to take back an uncommitted grant.

// deposeWithUncommittedGrant cuts the leader off, and runs disturb just before it reads its snapshot.
func (o *operated) deposeWithUncommittedGrant(leader *host, disturb func()) {
	o.t.Helper()
	o.runFor(o.ft)
	o.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: time.Hour, variant: 1}, leader, nil)
	c := o.newClient(0)
	c.target = leader.index
	c.start(&call{op: wire.OpAcquire, lease: time.Second})
	o.awaitSnapshotRead(leader, disturb)
}

// awaitSnapshotRead runs disturb just before the leader's next read of its snapshot.
func (o *operated) awaitSnapshotRead(leader *host, disturb func()) {
	o.t.Helper()
	leader.onAccess = func(op, name string) {
		if op == "read" && name == "snapshot" {
			leader.onAccess = nil
			disturb()
		}
	}
	o.await("the leader reads its snapshot", func() bool { return leader.onAccess == nil })
}

// placesInSnapshot are offsets in a snapshot's file. A negative one counts from its end.
var placesInSnapshot = map[string]int{"header": 0, "first record": 40, "last shards": -40}

func (h *host) damageSnapshotAt(place int) {
	size := len(h.disk.journal.Files()["snapshot"])
	h.damaged = h.damageSnapshot(size + place)
}

func holdersAt(h *host) (count int) {
	h.proc.node.Walk(func(*lockcore.Held) { count++ }, func(*lockcore.Waiting) {})
	return count
}

func journalError(h *host) string { return h.proc.node.Status().Journal.Error }

func TestDeposedLeaderReloadsOnceItsDiskWorksAgain(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a := o.hosts[0]
	o.deposeWithUncommittedGrant(a, func() { a.disk.setBroken(true) })
	o.wantNoService(a)
	o.must(journalError(a) != "", "the failed read is not reported")

	a.disk.setBroken(false)
	o.await("the journal works again", func() bool { return journalError(a) == "" })
	o.finish()
}

func TestDeposedLeaderKeepsNoPartOfDamagedSnapshot(t *testing.T) {
	t.Parallel()
	for name, place := range placesInSnapshot {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOperated(t, 1, 3, 0)
			a := o.hosts[0]
			o.deposeWithUncommittedGrant(a, func() { a.damageSnapshotAt(place) })
			o.wantNoService(a)
			o.must(strings.Contains(journalError(a), "restart this node"), "the journal reports %q", journalError(a))
			o.must(holdersAt(a) == 0, "the tables keep a part of the locks")
			o.must(o.recoverAt(a) != nil, "a node without its locks is recovered")

			a.restartIfDamaged()
			o.finish()
		})
	}
}
