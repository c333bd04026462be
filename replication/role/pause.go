package role

import (
	"fmt"
	"time"
)

// paused reports whether the process was stopped since the last tick. It also checks the wall
// clock, because the monotonic clock stands still while a host is suspended.
func (m *Machine) paused() bool {
	limit := m.cfg.FailureTimeout / 2
	wall := m.at.Wall.Round(0).Sub(m.lastWall.Round(0))
	return m.at.Now.Since(m.lastTick) > limit || wall > limit || wall < -limit
}

// logPause logs a stopped process or a jump of the wall clock.
func (m *Machine) logPause() {
	stopped, wall := m.at.Now.Since(m.lastTick), m.at.Wall.Round(0).Sub(m.lastWall.Round(0))
	if stopped > m.cfg.FailureTimeout/2 {
		m.note(true, "paused", "this node was paused", m.cfg.Self, fmt.Sprintf("for %s", stopped.Round(time.Millisecond)))
		return
	}
	m.note(true, "clock-jumped", "this machine was suspended, or its clock was set", m.cfg.Self,
		fmt.Sprintf("the clock moved by %s in %s", wall.Round(time.Millisecond), stopped.Round(time.Millisecond)))
}

// resumeAfterPause discards state that may be stale. Linked peers get a new failure timeout, and an
// active node verifies that it is still active.
func (m *Machine) resumeAfterPause() {
	for _, p := range m.peers {
		if p.linked {
			p.silentSince = m.at.Now
		}
	}
	m.logPause()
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
