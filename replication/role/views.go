package role

import (
	"slices"
	"time"
)

// claim says that a node is active.
type claim struct {
	addr       string
	generation uint64
	// decides: it is active for sure, not one that was paused and asks.
	decides bool
	// hearsay: it does not say so itself.
	hearsay bool
}

// claims are who is active as far as this node can know: what live peers say of
// themselves, and what they say of nodes that they hear and this one does not. Those may
// be on their lists alone.
func (m *Machine) claims() []claim {
	var all []claim
	for _, p := range m.peers {
		if m.lives(p) && p.beat.Role.reigns() {
			all = append(all, claim{p.addr, p.beat.Generation, p.beat.Role.decides(), false})
		}
	}
	for _, q := range m.peers {
		if !m.hears(q) || q.beat.Role.reigns() || q.beat.Active == m.cfg.Self || !slices.Contains(q.beat.Hears, q.beat.Active) {
			continue
		}
		if p := m.peer(q.beat.Active); p == nil || !m.hears(p) {
			all = append(all, claim{q.beat.Active, q.beat.Generation, true, true})
		}
	}
	return all
}

// Rivals are the nodes that are active beside this one, as far as they say themselves.
func (m *Machine) Rivals() (addrs []string) {
	if !m.role.decides() {
		return nil
	}
	for _, p := range m.peers {
		if m.hears(p) && p.beat.Role.decides() {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}

// elsewhere returns the active node of the greatest generation that a peer follows
// which this node hears, be it alive as far as this one can tell or not. Nobody follows
// on such a word, or two nodes could keep each other's belief in a dead one alive; but
// nobody becomes active against it.
func (m *Machine) elsewhere() (best claim, ok bool) {
	for _, p := range m.peers {
		if !m.hears(p) || p.beat.Role.reigns() || p.beat.Active == "" || p.beat.Active == m.cfg.Self {
			continue
		}
		if active := m.peer(p.beat.Active); active != nil && m.refused(active) {
			continue // its process is gone, and they will find out
		}
		if !ok || p.beat.Generation > best.generation {
			best, ok = claim{p.beat.Active, p.beat.Generation, true, true}, true
		}
	}
	return best, ok
}

// best returns the claim of the greatest generation that this node may follow.
func (m *Machine) best() (best claim, ok bool) {
	for _, c := range m.claims() {
		if c.generation >= m.generation && (!ok || c.generation > best.generation) {
			best, ok = c, true
		}
	}
	return best, ok
}

// order is the peers list that counts: that of the active node; without one the
// own, while all live peers have the same, and else the addresses in their order.
func (m *Machine) order() []string {
	if m.role.reigns() {
		return m.cfg.Peers
	}
	if p := m.peer(m.following); p != nil && m.lives(p) && p.beat.Role.reigns() {
		return p.beat.Peers
	}
	for _, p := range m.peers {
		if m.lives(p) && !slices.Equal(p.beat.Peers, m.cfg.Peers) {
			sorted := slices.Clone(m.cfg.Peers)
			slices.Sort(sorted)
			return sorted
		}
	}
	return m.cfg.Peers
}

// place is this node's in the order; -1 if it is not on it.
func (m *Machine) place() int { return slices.Index(m.order(), m.cfg.Self) }

// outranks reports whether a has a higher priority than b. Who is not on the list
// has the lowest, and the greater address loses.
func (m *Machine) outranks(a, b string) bool {
	order := m.order()
	i, j := slices.Index(order, a), slices.Index(order, b)
	switch {
	case i < 0 && j < 0:
		return a < b
	case i < 0 || j < 0:
		return j < 0
	}
	return i < j
}

// candidate reports whether this node may become active.
func (m *Machine) candidate() bool {
	return !m.stopping && m.place() >= 0 && !m.blocked()
}

// blocked reports whether this node must not become active: a peer is there whose
// role it cannot know, and it only starts, or is no node of that cluster any more.
func (m *Machine) blocked() bool {
	switch {
	case m.removed:
		return slices.ContainsFunc(m.peers, func(p *peer) bool {
			return m.rejected(p) || p.linked && !m.lives(p) && !m.silent(p)
		})
	case m.role == Starting:
		return slices.ContainsFunc(m.peers, m.rejected)
	}
	return false
}

// eligible reports whether it is this node's turn: nobody is active, no live candidate
// comes before it, and none of the peers may yet turn out to be either.
func (m *Machine) eligible() bool {
	if _, elsewhere := m.elsewhere(); elsewhere || !m.candidate() || len(m.claims()) > 0 {
		return false
	}
	for _, p := range m.peers {
		if m.unknown(p) || m.alive(p) && p.beat != nil && p.beat.Candidate && m.comesBefore(p) {
			return false
		}
	}
	return true
}

// comesBefore reports whether the peer is to be active rather than this node. One
// that clients cannot reach comes after all that they can.
func (m *Machine) comesBefore(p *peer) bool {
	if p.beat.Unreachable != m.unreachable {
		return m.unreachable
	}
	return m.outranks(p.addr, m.cfg.Self)
}

// Farewell returns the last heartbeat of a node that stops as planned; nil for any other.
func (m *Machine) FinalHeartbeat() *Heartbeat {
	if !m.stopping {
		return nil
	}
	return m.describe()
}

// describe returns the heartbeat of this moment.
func (m *Machine) describe() *Heartbeat {
	h := &Heartbeat{
		Role: m.role, Generation: m.generation, Seen: m.seen, Active: m.following, Position: m.at.Copy,
		Peers: m.cfg.Peers, Candidate: m.candidate(), Stopping: m.stopping, Unreachable: m.unreachable,
	}
	if m.role.reigns() {
		h.Active, h.HeldOff = m.cfg.Self, m.heldOff()
	}
	if m.cfg.FailureTimeout < usualTimeout {
		h.Timeout = m.cfg.FailureTimeout
	}
	for _, p := range m.peers {
		if m.hears(p) {
			h.Hears = append(h.Hears, p.addr)
		}
	}
	return h
}

// heldOff are the peers that are not to get the role back yet.
func (m *Machine) heldOff() map[string]time.Duration {
	var all map[string]time.Duration
	for _, p := range m.peers {
		if p.holdOff > m.at.Now {
			if all == nil {
				all = make(map[string]time.Duration)
			}
			all[p.addr] = p.holdOff.Until(m.at.Now)
		}
	}
	return all
}

// holdOff takes over what the active node says of others.
func (m *Machine) holdOff(active *peer) {
	for _, p := range m.peers {
		if p != active {
			p.holdOff = m.later(active.beat.HeldOff[p.addr])
		}
	}
}
