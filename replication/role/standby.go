package role

import (
	"slices"

	"github.com/caddylock/caddylock/replication/oplog"
)

// evaluate lets follow what follows from what is known now.
func (m *Machine) evaluate() {
	m.bury()
	switch m.role {
	case Starting:
		m.evaluateStarting()
	case Standby:
		m.evaluateStandby()
	case Candidate:
		m.evaluateCandidate()
	case Active, HandingOff:
		m.evaluateActive()
	case Fenced:
		m.evaluateFenced()
	case Verifying:
		m.evaluateChecking()
	}
}

// evaluateStarting listens until everybody has answered or is known to be dead.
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
	if m.blocked() {
		return
	}
	m.becomeStandby()
	m.follow()
}

// becomeStandby is for a node that is not active and knows who is, or that nobody
// is.
func (m *Machine) becomeStandby() {
	m.role = Standby
	m.following = ""
	m.fetching, m.tried = "", nil
	m.offered, m.ready = nil, false
}

func (m *Machine) evaluateStandby() {
	m.follow()
	if m.role == Standby {
		m.answerOffer()
	}
}

// follow follows the active node of the greatest generation, or becomes a candidate
// if nobody is active and it is this node's turn.
func (m *Machine) follow() {
	best, ok := m.best()
	switch {
	case ok && (best.addr != m.following || best.generation != m.generation):
		m.followAnother(best)
	case ok:
	case m.following != "":
		m.lost()
		m.becomeCandidateIfEligible()
	default:
		m.becomeCandidateIfEligible()
	}
}

func (m *Machine) becomeCandidateIfEligible() {
	if m.eligible() {
		m.becomeCandidate()
	}
}

func (m *Machine) followAnother(best claim) {
	m.following, m.generation = best.addr, best.generation
	m.offered, m.ready = nil, false
	m.note(false, "following", "following the active node", best.addr)
	m.emit(Output{Kind: Redirect, Peer: best.addr, Generation: best.generation})
	m.emit(Output{Kind: Join, Peer: best.addr, Generation: best.generation})
}

// lost is for a standby whose active node is active no more.
func (m *Machine) lost() {
	p := m.peer(m.following)
	if p != nil && !m.alive(p) && (p.beat == nil || !p.beat.Stopping) {
		m.crashed(p)
		m.note(true, "active-lost", "the active node is lost", m.following)
	}
	m.following = ""
	m.offered, m.ready = nil, false
	m.emit(Output{Kind: Buffer})
}

// becomeCandidate asks all live peers how far their copies have got, before it
// becomes active.
func (m *Machine) becomeCandidate() {
	m.role = Candidate
	m.tried, m.missed = nil, ""
	m.askAll(m.at.Now.Add(m.cfg.FailureTimeout))
	m.evaluateCandidate()
}

func (m *Machine) evaluateCandidate() {
	if !m.eligible() {
		m.becomeStandby()
		m.follow()
		return
	}
	late := m.askedUntil <= m.at.Now
	if !late && m.unanswered() {
		return
	}
	if p := m.peer(m.fetching); m.fetching != "" && (late || p == nil || !m.lives(p)) {
		m.tried = append(m.tried, m.fetching)
		m.fetching = ""
	}
	if m.fetching != "" {
		return
	}
	if fullest := m.fullest(); fullest != "" {
		if position := m.peer(fullest).beat.Position; m.missed == "" || !position.Before(m.missedCopy) {
			m.missed, m.missedCopy = fullest, position
		}
		if !late {
			m.fetching = fullest
			m.note(false, "fetching-copy", "taking the fuller copy of a peer before becoming active", fullest)
			m.emit(Output{Kind: Fetch, Peer: fullest})
			return
		}
	}
	if m.missed != "" {
		m.note(true, "fetching-copy-failed", "the fuller copy of a peer cannot be had, so some grants may be lost", m.missed)
	}
	m.promote(false)
}

// fullest returns the peer whose copy is ahead of this node's, and of all others;
// empty if there is none.
func (m *Machine) fullest() string {
	var from string
	ahead := m.at.Copy
	for _, p := range m.peers {
		if p.answered != m.round || !m.hears(p) || slices.Contains(m.tried, p.addr) {
			continue
		}
		if ahead.Before(p.beat.Position) {
			from, ahead = p.addr, p.beat.Position
		}
	}
	return from
}

// promote makes this node the active one.
func (m *Machine) promote(planned bool) {
	m.generation = m.nextGeneration()
	m.seen = max(m.seen, m.generation)
	m.role = Active
	m.following = ""
	m.fetching, m.tried = "", nil
	m.offered, m.ready = nil, false
	m.removed = false
	m.handoff = handoff{}
	for _, p := range m.peers {
		p.synced = false
	}
	m.tokenPlace = m.place()
	m.at.Copy = oplog.Position{Generation: m.generation}
	m.note(false, "became-active", "this node is active", m.cfg.Self)
	m.emit(Output{Kind: Promote, Generation: m.generation, Planned: planned})
}
