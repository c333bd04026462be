package role

import "time"

// resumeAfterPause discards state that may be stale. Linked peers get a new failure timeout, and an
// active node verifies that it is still active.
//
// Clients may have given up their silent connections during a pause, so a waiter whose connection closes
// within the next reconnect_grace is awaited. The node must first accept the dials that they have abandoned,
// so on an overloaded machine the order may need a longer grace.
func (m *Machine) resumeAfterPause() {
	for _, p := range m.peers {
		if p.linked {
			p.silentSince = m.at.Now
		}
	}
	if m.role == Candidate {
		m.becomeStandby()
	}
	// A node that is already verifying starts over, because its answers are stale.
	if !m.role.isActive() && m.role != Verifying {
		return
	}
	if m.role == Active {
		m.emit(Output{Kind: Freeze})
	}
	m.handoff = handoff{}
	m.role = Verifying
	wait := time.Duration(0)
	if len(m.peers) > 0 {
		wait = m.cfg.Heartbeat
	}
	m.askAll(m.after(wait))
}

// evaluateVerifying waits for an answer from every live peer, and one heartbeat for the others.
func (m *Machine) evaluateVerifying() {
	if best, ok := m.bestClaim(); ok && best.addr != m.cfg.Self && best.certain {
		m.note(true, "stepped-down-after-pause", "stepping down: another node became active during the pause", best.addr)
		m.demoteForRival()
		return
	}
	if m.awaitsAnswers() || m.roundDeadline > m.at.Now {
		return
	}
	m.role = Active
	m.note(false, "still-active", "still active after the pause", m.cfg.Self)
	m.emit(Output{Kind: Thaw, Paused: true})
	m.bumpIfMoved()
	m.evaluateActive()
}
