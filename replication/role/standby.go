package role

// evaluateStarting waits until an active node is known, or every peer has answered or is dead.
func (m *Machine) evaluateStarting() {
	if len(m.claims()) > 0 {
		m.becomeStandby()
		m.follow()
		return
	}
	for _, p := range m.peers {
		if !m.settled(p) {
			return
		}
	}
	if m.blocked() || m.at.AwaitsPeers {
		return
	}
	m.becomeStandby()
	m.follow()
}

// becomeStandby makes the node a standby that does not follow any node yet.
func (m *Machine) becomeStandby() {
	m.role = Standby
	m.following = ""
	m.fetching, m.fetchFailed = "", nil
	m.offered, m.ready = nil, false
}

func (m *Machine) evaluateStandby() {
	m.follow()
	if m.role == Standby {
		m.answerOffer()
	}
}

// follow follows the active node of the greatest generation. If there is none, the node becomes a
// candidate when it is eligible.
func (m *Machine) follow() {
	if best, ok := m.bestClaim(); ok {
		if best.addr != m.following || best.generation != m.generation {
			m.startFollowing(best)
		}
		return
	}
	if m.following != "" {
		m.stopFollowing()
	}
	if m.eligible() {
		m.becomeCandidate()
	}
}

func (m *Machine) startFollowing(best claim) {
	m.following, m.generation = best.addr, best.generation
	m.offered, m.ready = nil, false
	if p := m.peer(best.addr); p != nil && m.rejected(p) {
		m.delisted = true // After a handoff, the only peer that names the successor may stop before the next dial.
	}
	m.log.Following(best.addr)
	m.emit(Output{Kind: Redirect, Peer: best.addr, Generation: best.generation})
	m.emit(Output{Kind: Join, Peer: best.addr, Generation: best.generation})
}

// stopFollowing handles the loss of the active node.
func (m *Machine) stopFollowing() {
	p := m.peer(m.following)
	if p != nil && !m.liveAnywhere(p) {
		p.DiedActive(m.at.Now)
	}
	m.following = ""
	m.offered, m.ready = nil, false
	m.emit(Output{Kind: Buffer})
}
