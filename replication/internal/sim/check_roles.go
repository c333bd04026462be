package sim

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/role"
)

// afterStep detects a change of role or generation, and begins or ends the node's term.
func (w *world) afterStep(p *process) {
	if w.failure != nil {
		return // A blocked step may hold the engine's mutex.
	}
	if w.quorum != nil {
		w.afterQuorumStep(p)
		return
	}
	if !p.logged || p.dead {
		return
	}
	p.logged = false
	st := p.node.Status()
	w.mix(uint64(len(st.Role)), st.Generation)
	before := p.generation
	p.generation = st.Generation
	serving := p.node.Serving()
	if w.tracing && (serving != p.serving || st.Role != p.role) {
		w.tracef("%s is %s, generation %d, following %q, serving %t", p.host.name, st.Role, st.Generation, st.Active, serving)
	}
	p.role = st.Role
	p.serving = serving
	p.knewActive = p.knewActive || st.Active != ""
	switch {
	case serving && (p.term == nil || p.term.generation != st.Generation):
		w.beginTerm(p, before, st.Generation)
	case !serving && st.Role != role.Active && st.Role != role.HandingOff && st.Role != role.Verifying:
		p.term = nil
	}
	if p.handoffBegan && st.Role == role.HandingOff && p.handoff != nil {
		p.handoff.before = takeInventory(p)
	}
	p.handoffBegan = false
}

// termGeneration returns the generation of the node's term, or 0 if it is not active.
func (p *process) termGeneration() uint64 {
	if p.term == nil {
		return 0
	}
	return p.term.generation
}

// beginTerm checks a node that starts to decide in a new generation. before is its previous
// generation.
func (w *world) beginTerm(p *process, before, generation uint64) {
	raised := p.term != nil
	w.lastActive = p
	p.term = newTerm(p, generation)
	p.term.raised = raised
	w.tracef("%s is active in generation %d", p.host.name, generation)
	// Housekeeping stores the generation, so run it now instead of up to a second later.
	p.host.newTimer(time.Millisecond, func() { p.call(p.node.Housekeep) })
	for _, h := range w.hosts {
		q := h.proc
		if q == nil || q == p || !q.serving {
			continue
		}
		w.count(sometimesTwoActives)
		if w.plan.singleActive() {
			w.fail("one-active", "%s and %s are active at once", q.host.name, p.host.name)
		}
	}
	w.checkNoneRevived(p)
	w.checkOwnLocks(p)
	w.checkJournal(p)
	w.checkWitnessed(p)
	if raised {
		return
	}
	h := w.takeHandoffTo(p, before)
	// A handoff whose last message is lost ends as a failover.
	takeovers := p.node.Status().Moves.Takeovers.Count
	planned := h != nil && takeovers > p.takeovers
	if p.takeovers = takeovers; planned || len(w.hosts) == 1 || p.host.options.Sync {
		p.term.awaitWaiters()
	}
	if planned && w.plan.afterHandoff != nil && w.faultCounts[faultHandoff] > 0 {
		w.crashSuccessor(p)
	}
	if h != nil {
		w.checkHandoff(h, p)
		return
	}
	w.observeFailover(p)
}

// observeFailover counts the situations that a failover met, and updates the expected lease ends.
func (w *world) observeFailover(p *process) {
	ft := p.host.options.FailureTimeout
	waiters := false
	p.node.Walk(func(h *lockcore.Held) {
		if floor := min(h.Lease, 2*ft); h.Left <= floor && h.Left > floor-time.Millisecond {
			w.count(sometimesFloorApplied)
		}
		// The last renewal may have been lost.
		w.history.setLeaseEnd(h.Token, min(w.history.issued[h.Token].ends, w.now+h.Left))
	}, func(*lockcore.Waiting) { waiters = true })
	if waiters {
		w.count(sometimesFailoverWithWaiters)
	}
	for _, c := range w.clients {
		for _, k := range c.calls {
			if k.op == wire.OpAcquire && k.began > 0 {
				w.count(sometimesFailoverMidAcquire)
				return
			}
		}
	}
}

// unsettled is like wrongRoles, but also requires all standbys to be in sync.
func (w *world) unsettled() string {
	if why := w.wrongRoles(); why != "" {
		return why
	}
	if st := w.hostAt(w.peers[0]).proc.node.Status(); len(st.Synced) != len(w.peers)-1 {
		return fmt.Sprintf("only %v are in sync", st.Synced)
	}
	if w.quorum != nil {
		return w.notWhole()
	}
	return ""
}

// wrongRoles returns "" if the first peer is active and all other members follow it. Otherwise it
// describes the problem.
func (w *world) wrongRoles() string {
	var first *host
	for _, addr := range w.peers {
		if h := w.hostAt(addr); h.proc != nil && !h.proc.stopping {
			first = h
			break
		}
	}
	for _, h := range w.hosts {
		p := h.proc
		switch {
		case !h.member && p != nil:
			return h.name + " is still running after its removal"
		case !h.member:
			continue
		case p == nil || p.stopping || first == nil:
			return h.name + " is not running"
		}
		st := p.node.Status()
		if h == first && (st.Role != role.Active || !p.serving) {
			return fmt.Sprintf("%s is %s and not active", h.name, st.Role)
		}
		if h != first && (st.Role != role.Standby || p.serving || st.Active != first.addr) {
			return fmt.Sprintf("%s is %s and follows %q", h.name, st.Role, st.Active)
		}
	}
	return ""
}
