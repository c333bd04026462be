package role

// A node has precedence while its copy has locks that a live peer of an older release cannot read.
// That peer has no copy, so all locks would be lost if it became active.

// yieldsTo reports whether this node leaves the active role to the peer.
func (m *Machine) yieldsTo(p *peer) bool {
	if m.at.Precedence && (!m.live(p) || !p.last.Precedence) {
		return false // The peer may be waiting for a node that this one holds back.
	}
	return m.liveAnywhere(p) && p.last != nil && p.last.Candidate && m.peerFirst(p)
}

// holdsBack reports whether this node must keep the peer from becoming active.
func (m *Machine) holdsBack(p *peer) bool {
	return m.at.Precedence && m.candidate() && p.last != nil && !p.last.Precedence && !p.last.Role.leads()
}

// heartbeatFor adapts a heartbeat to its receiver. To hold a peer back while no node is active, this
// node says that it follows itself. Every release waits then; see remoteActive.
func (m *Machine) heartbeatFor(p *peer, h *Heartbeat) *Heartbeat {
	if h.Active == "" && m.holdsBack(p) {
		h = new(*h)
		h.Active = m.cfg.Self
	}
	return h
}
