package sim

import (
	"bytes"
	"testing"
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
		o.wantTrouble(o.hosts[0], "has lost data")
		o.must(o.recoverAt(h) == nil, "%s refuses the recovery", h.name)
	}
	o.await("a node is active", func() bool { return o.active() != nil })
}
