package role

import (
	"cmp"
	"slices"
	"time"
)

// Successor returns the standby that a handoff would choose now, or "" if none is in sync. It
// prefers standbys that clients can reach, then standbys that are not held off, then priority.
func (m *Machine) Successor() string {
	return cmp.Or(
		m.bestStandby(func(p *peer) bool { return !p.last.Unreachable && !m.heldOff(p.addr) }),
		m.bestStandby(func(p *peer) bool { return !p.last.Unreachable }),
		m.bestStandby(func(*peer) bool { return true }),
	)
}

// bestStandby returns the in-sync candidate of the highest priority that fits, or "".
func (m *Machine) bestStandby(fits func(*peer) bool) string {
	var best string
	for _, p := range m.peers {
		if p.synced && m.reaches(p) && p.last.Candidate && fits(p) && (best == "" || m.higherPriority(p.addr, best)) {
			best = p.addr
		}
	}
	return best
}

// automaticSuccessor returns the standby to hand off to without an operator's request, or "". The
// node hands off when it is stopping, is not on the list or cannot be reached by clients, and when
// the failback delay of a standby of higher priority has passed. A node that is held off ranks last.
func (m *Machine) automaticSuccessor() string {
	switch {
	case m.handoff.notBefore > m.at.Now:
		return ""
	case m.stopping || m.place() < 0:
		return m.Successor()
	case m.unreachable:
		return m.bestStandby(func(p *peer) bool { return !p.last.Unreachable })
	case m.noFailbackUntil > m.at.Now:
		return ""
	}
	return m.bestStandby(func(p *peer) bool {
		// A peer with a different list might hand the role straight back.
		return slices.Equal(p.last.Peers, m.cfg.Peers) &&
			!p.last.Unreachable && (m.higherPriority(p.addr, m.cfg.Self) || m.heldOff(m.cfg.Self)) &&
			p.syncedSince.Add(m.failbackDelay(p)) <= m.at.Now && !m.heldOff(p.addr)
	})
}

// failbackDelay returns how long the peer must be in sync before it gets the role back.
func (m *Machine) failbackDelay(p *peer) time.Duration {
	return p.crashes.FailbackDelay(m.at.Now, m.cfg.FailbackDelay)
}

func (m *Machine) heldOff(addr string) bool { return m.holdOffs.Until(addr) > m.at.Now }
