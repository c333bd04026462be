package role

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// sendHeartbeats sends heartbeats when they are due, and at once when their content or interval has
// changed.
func (m *Machine) sendHeartbeats() {
	h, interval := m.heartbeat(), m.heartbeatInterval()
	summary := fmt.Sprint(h.Role, h.Generation, h.Active, h.Hears, h.Peers, h.Candidate, h.Stopping, h.Unreachable, h.Timeout, interval,
		m.holdOffs.Until(m.cfg.Self))
	if summary == m.lastSent && m.at.Now < m.nextHeartbeat {
		return
	}
	m.lastSent = summary
	m.nextHeartbeat = m.at.Now.Add(interval)
	for _, p := range m.peers {
		if p.linked {
			m.send(p.addr, Message{Heartbeat: h})
		}
	}
}

// assumedTimeout is the failure timeout assumed for a peer that does not announce a shorter one.
const assumedTimeout = 2 * time.Second

// heartbeatInterval returns the time between heartbeats, which is short enough for every peer.
func (m *Machine) heartbeatInterval() time.Duration {
	interval := min(m.cfg.Heartbeat, assumedTimeout/2)
	for _, p := range m.peers {
		if p.linked {
			interval = p.FitInterval(interval)
		}
	}
	return interval
}

func (m *Machine) receiveHeartbeat(p *peer, h *Heartbeat) {
	if !p.Receive(h, m.cfg.Peers) {
		return
	}

	if p.addr == m.following { // Another peer may still list this node, or keep an old link to it.
		m.delisted, m.delistingLogged = false, false
	}
	m.seen = max(m.seen, h.Generation, h.Seen)
	m.holdOffs.Hear(p.addr, h, m.at.Now, p.addr == m.following)
	if h.Answers != 0 && h.Answers == p.asked {
		p.answered = h.Answers
	}
}

// ask requests a fresh heartbeat, which names the active node and the peer's log position.
func (m *Machine) ask(p *peer) {
	p.asked, p.answered = m.round, 0
	m.send(p.addr, Message{Ask: m.round})
}

// askAll begins a new round and asks every linked peer.
func (m *Machine) askAll(until lockcore.Instant) {
	m.round++
	m.roundDeadline = until
	for _, p := range m.peers {
		if p.linked {
			m.ask(p)
		}
	}
}

// awaitsAnswers reports whether a live peer has yet to answer in this round.
func (m *Machine) awaitsAnswers() bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool { return m.live(p) && p.answered != m.round })
}

// heartbeat returns a heartbeat that describes the node now.
func (m *Machine) heartbeat() *Heartbeat {
	h := &Heartbeat{
		Role: m.role, Generation: m.generation, Seen: m.seen, Active: m.following, Position: m.at.Copy,
		Peers: m.cfg.Peers, Candidate: m.candidate(), Stopping: m.stopping, Unreachable: m.unreachable,
		HeldOff: m.holdOffs.Announce(m.at.Now, m.role.leads()),
	}
	if m.role.leads() {
		h.Active = m.cfg.Self
	}
	if m.role == HandingOff && m.handoff.chosen {
		h.Chosen = m.handoff.to
	}
	if m.cfg.FailureTimeout < assumedTimeout {
		h.Timeout = m.cfg.FailureTimeout
	}
	for _, p := range m.peers {
		if m.reaches(p) {
			h.Hears = append(h.Hears, p.addr)
		}
	}
	return h
}

// FinalHeartbeat returns the heartbeat to send at the end of a planned stop. It returns nil if the
// node is not stopping.
func (m *Machine) FinalHeartbeat() *Heartbeat {
	if !m.stopping {
		return nil
	}
	return m.heartbeat()
}
