package role

import (
	"slices"
)

// claim says that a node is active.
type claim struct {
	addr       string
	generation uint64
	// certain is false if the node is fenced or verifying.
	certain bool
	// indirect reports whether the claim comes from a follower and not from the node itself.
	indirect bool
}

// claims returns the live peers that claim to be active, and the unreachable nodes that reachable
// peers both follow and reach. The latter may be missing from this node's list.
func (m *Machine) claims() []claim {
	var all []claim
	for _, p := range m.peers {
		if m.live(p) && p.last.Role.leads() {
			all = append(all, claim{p.addr, p.last.Generation, p.last.Role.isActive(), false})
		}
	}
	for _, q := range m.peers {
		if !m.reaches(q) || q.last.Role.leads() || q.last.Active == m.cfg.Self || !slices.Contains(q.last.Hears, q.last.Active) {
			continue
		}
		if p := m.peer(q.last.Active); p == nil || !m.reaches(p) {
			all = append(all, claim{q.last.Active, q.last.Generation, true, true})
		}
	}
	return all
}

// Rivals returns the reachable peers that are active while this node is active too.
func (m *Machine) Rivals() (addrs []string) {
	if !m.role.isActive() {
		return nil
	}
	for _, p := range m.peers {
		if m.reaches(p) && p.last.Role.isActive() {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}

// remoteActive returns the node of the greatest generation that a reachable peer follows, even if
// that peer cannot reach it. Such a claim keeps this node from becoming active. It is too weak to
// follow, because two standbys could keep each other following a dead node.
func (m *Machine) remoteActive() (best claim, ok bool) {
	for _, p := range m.peers {
		if !m.reaches(p) || p.last.Role.leads() || p.last.Active == "" || p.last.Active == m.cfg.Self {
			continue
		}
		if active := m.peer(p.last.Active); active != nil && m.refused(active) {
			continue // Its process is gone, and its followers will notice.
		}
		if !ok || p.last.Generation > best.generation {
			best, ok = claim{p.last.Active, p.last.Generation, true, true}, true
		}
	}
	return best, ok
}

// bestClaim returns the claim of the greatest generation that this node may follow.
func (m *Machine) bestClaim() (best claim, ok bool) {
	for _, c := range m.claims() {
		if c.generation >= m.generation && (!ok || c.generation > best.generation) {
			best, ok = c, true
		}
	}
	return best, ok
}
