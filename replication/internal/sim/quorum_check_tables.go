package sim

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// afterQuorumStep begins or ends the model of a node's decisions.
func (w *world) afterQuorumStep(p *process) {
	if p.dead || p.node.Serving() == p.serving && !p.logged {
		return
	}
	st := p.node.Status()
	if p.logged = false; p.node.Serving() == p.serving && (!p.serving || st.Generation == p.generation) {
		return
	}
	p.serving, p.term = p.node.Serving(), nil
	w.mix(uint64(len(st.Role)), st.Generation)
	w.tracef("%s is %s, generation %d, serving %t", p.host.name, st.Role, st.Generation, p.serving)
	if !p.serving {
		return
	}
	p.term = newTerm(p, st.Generation)
	p.knewActive = true
	if st.Quorum != nil && st.Generation != p.generation {
		p.term.awaitWaiters()
	}
	p.host.newTimer(time.Millisecond, func() { p.call(p.node.Housekeep) })
	p.position = p.node.QuorumPosition()
	if st.Generation != p.generation && !w.quorum.unsafe && !w.quorum.deposedBefore(p.position.Cluster, p.position.Term, w.now) {
		w.checkInherited(p)
		w.checkWitnessed(p)
	}
	p.generation = st.Generation
}

// checkInherited checks that a new leader has every lock that was promised, and time to renew each.
func (w *world) checkInherited(p *process) {
	for _, l := range w.quorum.replies.leases {
		if l.told && l.mayEndAt() > w.now && !p.term.keys[l.key].held.has(l.token) {
			w.fail("no-loss", "%s becomes active without token %d of %s, which is valid for another %s",
				p.host.name, l.token, keyNames[l.key], l.mayEndAt()-w.now)
		}
	}
	e := w.quorum.election(p.position.Cluster, p.position.Term)
	if e == nil || w.plan.class == quorumRecovery { // A sole voter leads without sending anything.
		return
	}
	waiters := false
	p.node.Walk(func(h *lockcore.Held) {
		floor := p.host.options.LeaseFloor(h.Lease) - time.Duration(float64(w.now-e.at)*p.host.rate) - time.Millisecond
		if h.Left < floor || h.Left > h.Lease {
			w.fail("lease-floor", "%s becomes active with %s left of the %s of token %d, want at least %s", p.host.name, h.Left, h.Lease, h.Token, floor)
		}
	}, func(*lockcore.Waiting) { waiters = true })
	if waiters {
		w.count(sometimesElectedWithWaiters)
	}
}

// decidedInQuorum records a decision, which may never be committed. It must still fit the node's own tables.
func (w *world) decidedInQuorum(p *process, key int, e *lockcore.Effect) {
	_, known := w.history.issued[e.Token]
	first := !known || p.merging != e.Token
	if e.Kind == lockcore.Granted && first {
		var err error
		if first, err = w.history.issue(e.Token, grant{p: p, term: p.term, key: key, holder: granteeOf(e), at: w.now}, false); err != nil {
			w.failErr(err)
		}
		if first {
			w.quorum.replies.decided(key, granteeOf(e), w.now)
		}
	}
	if p.term != nil {
		if err := p.term.apply(key, e, p.reading, !first, w.now); err != nil {
			w.failErr(err)
		}
	}
}

// compareQuorumTables checks that all tables are equal that have ever reflected the same committed decisions.
func (w *world) compareQuorumTables() {
	for _, p := range w.processes() {
		at := p.node.QuorumPosition()
		if !at.Exact {
			continue
		}
		position, inv := [2]uint64{at.Cluster, at.Decisions}, takeInventory(p)
		original := w.quorum.tables[position]
		if original == nil {
			w.quorum.tables[position] = inv
			continue
		}
		w.count(sometimesQuorumTablesCompared)
		if why := inv.diff(original); why != "" {
			w.fail("same-tables", "the tables of %s differ from those seen at %s after decision %d: %s", p.host.name, original.at, at.Decisions, why)
		}
	}
}
