package role

import "slices"

// becomeCandidate asks all peers for their log positions, so that the node can fetch the most
// recent copy before it becomes active.
func (m *Machine) becomeCandidate() {
	m.role = Candidate
	m.fetchFailed, m.missed = nil, ""
	m.askAll(m.at.Now.Add(m.cfg.FailureTimeout))
	m.evaluateCandidate()
}

func (m *Machine) evaluateCandidate() {
	if !m.eligible() {
		m.becomeStandby()
		m.follow()
		return
	}
	late := m.roundDeadline <= m.at.Now
	if !late && m.awaitsAnswers() {
		return
	}
	if p := m.peer(m.fetching); m.fetching != "" && (late || p == nil || !m.live(p)) {
		m.fetchFailed = append(m.fetchFailed, m.fetching)
		m.fetching = ""
	}
	if m.fetching != "" {
		return
	}
	if from := m.mostRecentCopy(); from != "" {
		if position := m.peer(from).last.Position; m.missed == "" || !position.Before(m.missedCopy) {
			m.missed, m.missedCopy = from, position
		}
		if !late {
			m.fetching = from
			m.note(false, "fetching-copy", "fetching a more recent copy from a peer before becoming active", from)
			m.emit(Output{Kind: Fetch, Peer: from})
			return
		}
	}
	if m.missed != "" {
		m.note(true, "fetching-copy-failed", "could not fetch a more recent copy from a peer: some grants may be lost; check the resources that were just locked", m.missed)
	}
	m.promote(false)
}

// promote makes this node the active one.
func (m *Machine) promote(planned bool) {
	m.beginGeneration()
	m.following = ""
	m.fetching, m.fetchFailed = "", nil
	m.offered, m.ready = nil, false
	m.delisted, m.delistingLogged = false, false
	m.log.BecameActive(m.cfg.Self)
	m.emit(Output{Kind: Promote, Generation: m.generation, Planned: planned})
}

// mostRecentCopy returns the peer whose copy is furthest ahead of this node's, or "".
func (m *Machine) mostRecentCopy() string {
	var from string
	ahead := m.at.Copy
	for _, p := range m.peers {
		if p.answered != m.round || !m.reaches(p) || slices.Contains(m.fetchFailed, p.addr) {
			continue
		}
		if ahead.Before(p.last.Position) {
			from, ahead = p.addr, p.last.Position
		}
	}
	return from
}
