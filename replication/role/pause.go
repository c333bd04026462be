package role

import (
	"fmt"
	"time"
)

// paused reports whether the node was stopped since it last looked at the clock: by
// the monotonic clock, or by the wall clock, which goes on while a machine is
// suspended.
func (m *Machine) paused() bool {
	limit := m.cfg.FailureTimeout / 2
	wall := m.at.Wall.Round(0).Sub(m.lastWall.Round(0))
	return m.at.Now.Since(m.lastTick) > limit || wall > limit || wall < -limit
}

// describePause tells a process that did not run from a clock that jumped.
func (m *Machine) describePause() (event, text string) {
	stopped, wall := m.at.Now.Since(m.lastTick), m.at.Wall.Round(0).Sub(m.lastWall.Round(0))
	if stopped > m.cfg.FailureTimeout/2 {
		return "paused", fmt.Sprintf("this node was paused for %s", stopped.Round(time.Millisecond))
	}
	return "clock-jumped", fmt.Sprintf("this machine was suspended, or its clock was set: it went by %s within %s",
		wall.Round(time.Millisecond), stopped.Round(time.Millisecond))
}

// wokeUp is for a node that was paused: it trusts nothing it knew. The peers get
// time to show that they live, and who was active asks first whether it still is.
func (m *Machine) wokeUp() {
	for _, p := range m.peers {
		if p.linked {
			p.silentSince = m.at.Now
		}
	}
	event, text := m.describePause()
	m.note(true, event, text, m.cfg.Self)
	if m.role == Candidate {
		m.becomeStandby()
	}
	// A node that is already checking starts over: the answers it has are stale now.
	if !m.role.decides() && m.role != Verifying {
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
	m.askAll(m.later(wait))
}

// evaluateChecking waits for the answers of all that had links, and one heartbeat
// for the others.
func (m *Machine) evaluateChecking() {
	if best, ok := m.best(); ok && best.addr != m.cfg.Self && best.decides {
		m.note(true, "stepped-down-after-pause", "another node became active during the pause: this one steps down", best.addr)
		m.emit(Output{Kind: Demote, Rival: true})
		m.emit(Output{Kind: Buffer})
		m.becomeStandby()
		m.follow()
		return
	}
	if m.unanswered() || m.askedUntil > m.at.Now {
		return
	}
	m.role = Active
	m.note(false, "still-active", "still active after the pause", m.cfg.Self)
	m.emit(Output{Kind: Thaw, Paused: true})
	m.raiseIfMoved()
	m.evaluateActive()
}
