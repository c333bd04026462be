package role

import (
	"slices"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// evaluateActive resolves conflicts with other active nodes, then begins a handoff if one is due.
func (m *Machine) evaluateActive() {
	if rival, ok := m.winningRival(); ok {
		m.stepDown(rival)
		return
	}
	if m.outdated() && !m.recentlyOutbid() {
		m.outbidAt = m.at.Now
		m.beginGeneration()
		m.note(true, "generation-raised", "a peer knows a newer generation: if both were active, keys may have had two holders", m.cfg.Self)
		m.emit(Output{Kind: BumpGeneration, Generation: m.generation})
	}
	if m.role == HandingOff {
		m.evaluateHandingOff()
		return
	}
	if next := m.automaticSuccessor(); next != "" {
		within := m.cfg.FailureTimeout
		if m.stopping {
			within = m.stopWithin
		}
		m.beginHandoff(next, within, 0)
	}
}

// winningRival returns the active node that this one must step down for. An indirect claim may be
// stale, so it wins only with a greater generation. A rival that really is active will take one.
//
// A claim that is older than this node's predecessor may be stale too. After a hands off to b, and b to c,
// the heartbeat in which a is a standby can still be on its way to c.
func (m *Machine) winningRival() (claim, bool) {
	for _, c := range m.claims() {
		if c.generation < m.inherited {
			continue
		}
		if c.certain && m.rivalWins(c) && (c.generation > m.generation || !c.indirect) {
			return c, true
		}
	}
	// A rival that is known only through distant followers can win too. Otherwise the two nodes
	// would outbid each other forever.
	c, ok := m.remoteActive()
	if ok && c.generation > m.generation && m.higherPriority(c.addr, m.cfg.Self) {
		return c, true
	}
	return claim{}, false
}

// rivalWins reports whether the claimed node should stay active instead of this one.
//
// With different peers lists each node may rank itself first, and the two would outbid each other
// forever. Two rules prevent that. Between nodes that reach each other, the smaller address wins.
// An unlisted node with a greater generation also wins, because it may list this node and keep
// raising its generation.
func (m *Machine) rivalWins(c claim) bool {
	if p := m.peer(c.addr); p != nil && m.reaches(p) && !slices.Equal(p.last.Peers, m.cfg.Peers) {
		return c.addr < m.cfg.Self
	}
	return m.higherPriority(c.addr, m.cfg.Self) || c.generation > m.generation && !slices.Contains(m.cfg.Peers, c.addr)
}

// outdated reports whether a peer knows a newer generation, or another node is or was active in the
// same one. Standbys would not follow this node then, or the other's tokens could be the greater ones.
func (m *Machine) outdated() bool {
	for _, p := range m.peers {
		if !m.reaches(p) {
			continue
		}
		if p.last.Generation > m.generation || p.last.Generation == m.generation && p.last.Role.leads() {
			return true
		}
		if theirs := p.last.Position; theirs.Generation == m.generation && theirs.LogID != m.at.Copy.LogID {
			return true
		}
	}
	return slices.ContainsFunc(m.claims(), func(c claim) bool { return c.certain && c.generation >= m.generation })
}

// recentlyOutbid reports whether this node bumped its generation within the last failure timeout
// while an unreachable node is active too. With different peers lists both may rank themselves
// first and outbid each other through a common follower. This limits the rate.
func (m *Machine) recentlyOutbid() bool {
	if m.outbidAt == 0 || m.outbidAt.Add(m.cfg.FailureTimeout) <= m.at.Now {
		return false
	}
	c, ok := m.remoteActive()
	if !ok {
		return false
	}
	p := m.peer(c.addr)
	return p == nil || !m.reaches(p)
}

// bumpIfMoved takes a new generation if the active node's place in the peers list has changed,
// because tokens carry the place.
func (m *Machine) bumpIfMoved() {
	if m.role.isActive() && m.place() != m.tokenPlace {
		m.beginGeneration()
		m.note(true, "generation-raised", "started a new generation: this node's place in the peers list changed", m.cfg.Self)
		m.emit(Output{Kind: BumpGeneration, Generation: m.generation})
	}
}

// beginGeneration makes the node active in a generation above all known ones. It abandons any
// handoff, and every standby must catch up again.
func (m *Machine) beginGeneration() {
	m.generation = m.nextGeneration()
	m.seen = max(m.seen, m.generation)
	m.role = Active
	m.handoff = handoff{}
	for _, p := range m.peers {
		p.synced = false
	}
	m.tokenPlace = m.place()
	m.at.Copy = oplog.Position{Generation: m.generation}
}

// stepDown yields to another active node. It increments the generation, so that this node follows
// only a generation above the one in which it was active. A node in the same generation could issue
// smaller tokens than this one did. The next heartbeat makes the winner bump its generation.
func (m *Machine) stepDown(rival claim) {
	m.note(true, "stepped-down", "stepping down: a node of higher priority is also active; look for the event conflict in that node's log", rival.addr)
	m.generation++
	m.handoff = handoff{}
	m.demoteForRival()
}

// demoteForRival turns the node into a standby that owes its grants to the other active node.
func (m *Machine) demoteForRival() {
	m.emit(Output{Kind: Demote, Rival: true})
	m.emit(Output{Kind: Buffer})
	m.becomeStandby()
	m.follow()
}

// nextGeneration returns a generation above all known ones. It adds two to the peers' values,
// because a lost node may have used one more without announcing it.
func (m *Machine) nextGeneration() uint64 {
	next := max(m.generation+1, m.seen+1)
	for _, p := range m.peers {
		if p.last != nil {
			next = max(next, p.last.Generation+2, p.last.Seen+2)
		}
	}
	next = max(next, oplog.ClockGeneration(m.at.Wall))
	return min(next, lockcore.MaxGeneration)
}
