package sim

import (
	"bytes"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memdisk"
)

// flipLastGrant damages the last record with the last key that a client has acquired.
func (o *operated) flipLastGrant(h *host) {
	key, flipped := []byte(keyNames[workloadKeys+len(o.tokens)-1]), false
	for name, file := range h.disk.journal.Files() {
		if at := bytes.LastIndex(file, key); at >= 0 {
			file[at] ^= 1
			h.disk.journal.Put(name, file)
			flipped = true
		}
	}
	o.must(flipped, "%s has no record of %s", h.name, key)
}

func TestVoterWithDamagedLastRecordDoesNotVote(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, b, c := o.hosts[0], o.hosts[1], o.hosts[2]
	c.crash(false)
	o.hold(a)
	a.crash(false)
	b.crash(false)
	o.flipLastGrant(b)
	b.boot()
	c.boot()
	o.wantNoService(b, c)
	o.must(b.proc.node.Status().Doubt.Waits(), "b is not in doubt")
	o.finish()
	o.await("the others have filled the gap", func() bool { return b.proc.node.Status().Doubt == nil })
}

func TestDamagedNodesFoundNoQuorumUntilEachIsRecovered(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	o.runFor(o.ft)
	for _, h := range o.hosts {
		h.crash(false)
		o.flipLastGrant(h)
	}
	o.quorum.unsafe = true
	for _, h := range o.hosts {
		h.boot()
	}
	for _, h := range o.hosts {
		o.wantNoService(o.hosts...)
		o.wantTrouble(o.hosts[0], "may have lost locks")
		o.must(o.recoverAt(h) == nil, "%s refuses the recovery", h.name)
	}
	o.await("a node is active", func() bool { return o.active() != nil })
}

func TestVoterWithDamagedLogNeverServesAloneByItself(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"snapshot", "segment-0"} {
		o := newOperated(t, 1, 3, 0)
		c := o.hosts[2]
		o.runFor(o.ft)
		c.crash(false)
		c.disk.journal.Put(name, nil)
		c.disk.journal.Put("segment-1", nil)
		o.misconfigure(c, noCluster)
		c.boot()
		o.wantNoService(c)
		o.must(o.recoverAt(c) == nil && c.proc.node.Status().Doubt == nil, "the doubt does not end")
		o.wantNoService(c)
		o.wantTrouble(c, "lists no peers")
	}
}

func TestQuorumThatIsFoundedAgainWithoutLocksIsInDoubt(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	o.runFor(o.ft)
	o.quorum.unsafe = true
	for _, h := range o.hosts {
		h.crash(false)
		h.disk.journal = new(memdisk.Dir)
	}
	for _, h := range o.hosts {
		h.boot()
	}
	o.await("the founder reports the loss", func() bool { return o.active() != nil && o.hosts[0].proc.node.Status().Doubt != nil })
}

// A follower learns only later that the last entries were committed.
func TestDryRunOfRecoveryCountsDecisionsThatAreNotApplied(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	o.runFor(o.ft)
	c := o.hosts[2]
	o.hosts[1].crash(false)
	o.hold(o.hosts[0])
	o.hosts[0].crash(false)
	c.crash(false)
	c.boot()
	o.runFor(2 * o.ft)
	r, err := c.proc.node.Recover(replication.RecoveryRequest{DryRun: true})
	o.must(err == nil && r.Pending > 0 && r.Held+r.Pending >= len(o.tokens), "got %+v, %v", r, err)
	o.must(o.recoverAt(c) == nil, "the recovery is refused")
	o.wantAllLocksAt(c)
}

func TestLeaderRewritesSnapshotThatItCannotSend(t *testing.T) {
	t.Parallel()
	for name, place := range placesInSnapshot {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOperated(t, 1, 3, 0)
			a, c := o.hosts[0], o.hosts[2]
			c.crash(false)
			c.disk.wipe()
			c.boot()
			o.awaitSnapshotRead(a, func() { a.damageSnapshotAt(place) })

			o.await("the leader reports the damage", func() bool { return journalError(a) != "" })
			o.await("the journal works again", func() bool { return journalError(a) == "" })
			a.damaged = false
			o.finish()
		})
	}
}
