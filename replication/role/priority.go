package role

import "slices"

// order returns the nodes by priority, which is the active node's peers list. Without an active
// node it is this node's list, sorted by address if a live peer has a different one.
//
// If the peers lists differ, the active node's list applies. If no node is active and the lists disagree, the
// order of the addresses decides. It also decides between two connected active nodes with different lists.
// Two that only share a follower may outbid each other's generation once per failure_timeout.
//
// A peer that was removed from the list is tracked while it lives, because it may be the active node. It
// has its place in the order of the addresses too, or it and this node could each rank itself first.
//
// Tokens contain the node's place in the list, so a node whose place changes takes a new generation before
// its next grant. While the lists differ, two nodes can have the same place. If they are also partitioned,
// and become active in the same generation and millisecond, only a counter offset hashed from their addresses
// separates their tokens.
func (m *Machine) order() []string {
	if m.role.leads() {
		return m.cfg.Peers
	}
	if p := m.peer(m.following); p != nil && m.live(p) && p.last.Role.leads() {
		return p.last.Peers
	}
	for _, p := range m.peers {
		if m.live(p) && !slices.Equal(p.last.Peers, m.cfg.Peers) {
			return slices.Sorted(slices.Values(slices.Concat(m.cfg.Peers, m.Unlisted())))
		}
	}
	return m.cfg.Peers
}

// place returns this node's index in the order, or -1.
func (m *Machine) place() int { return slices.Index(m.order(), m.cfg.Self) }

// higherPriority reports whether a ranks before b in the current order.
func (m *Machine) higherPriority(a, b string) bool { return ranksBefore(m.order(), a, b) }

// ranksBefore reports whether a comes before b. Unlisted nodes rank last, by address.
func ranksBefore(order []string, a, b string) bool {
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
	return !m.stopping && !m.at.StandsAside && m.place() >= 0 && !m.blocked()
}

// blocked reports whether a running peer of unknown role keeps this node from becoming active. That
// applies only while the node is starting or delisted.
func (m *Machine) blocked() bool {
	switch {
	case m.at.WaitIsOver:
		return false
	case m.delisted:
		return slices.ContainsFunc(m.peers, func(p *peer) bool {
			return m.rejected(p) || p.linked && !m.live(p) && !m.silent(p)
		})
	case m.role == Starting:
		return slices.ContainsFunc(m.peers, m.rejected)
	}
	return false
}

// eligible reports whether this node should become active: no node is active, no live candidate
// ranks before it, and no peer is still unknown.
//
// A node does not become a candidate while another one may be active:
//
//   - A peer has neither answered nor been declared dead yet. This applies even if the node found an active
//     node at startup and lost it again.
//   - A peer follows another node, even one that this node cannot reach.
//   - This node is starting, and a peer rejects it, so that peer's role is unknown. A node that loads more
//     than 1 MiB of locks listens meanwhile, and rejects its peers so that they wait for it.
//   - This node is starting, and only absent peers can have the latest locks.
//   - The node that it followed has removed it from the list, and a peer still rejects it.
func (m *Machine) eligible() bool {
	if m.at.AwaitsPeers { // The peer that had the locks has gone again before this node could fetch them.
		return false
	}
	if _, ok := m.remoteActive(); ok || !m.candidate() || len(m.claims()) > 0 {
		return false
	}
	return !slices.ContainsFunc(m.peers, m.unknown) && !slices.ContainsFunc(m.peers, m.yieldsTo)
}

// yieldsTo reports whether this node leaves the active role to the peer.
func (m *Machine) yieldsTo(p *peer) bool {
	return m.liveAnywhere(p) && p.last != nil && p.last.Candidate && m.peerFirst(p)
}

// peerFirst reports whether the peer should become active instead of this node. Nodes that clients
// cannot reach rank last.
func (m *Machine) peerFirst(p *peer) bool {
	if p.last.Unreachable != m.unreachable {
		return m.unreachable
	}
	return m.higherPriority(p.addr, m.cfg.Self)
}
