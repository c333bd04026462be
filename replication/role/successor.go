package role

import "slices"

// Successor returns the standby that a handoff would choose now, or "" if none is in sync.
func (m *Machine) Successor() string { return m.succession().Best() }

func (m *Machine) succession() *Succession {
	s := &Succession{
		Now: m.at.Now, Self: m.cfg.Self, Peers: m.cfg.Peers, Unreachable: m.unreachable,
		FailbackDelay: m.cfg.FailbackDelay, HoldOffs: &m.holdOffs,
	}
	for _, p := range m.peers {
		if p.synced && m.reaches(p) && p.last.Candidate {
			s.Ready = append(s.Ready, &p.Contact)
		}
	}

	slices.SortFunc(s.Ready, func(a, b *Contact) int {
		if m.higherPriority(a.addr, b.addr) {
			return -1
		}
		return 1
	})
	return s
}

// automaticSuccessor returns the standby to hand off to without an operator's request, or "". The
// node hands off when it is stopping or is not on the list, and when [Succession.Due] says so.
func (m *Machine) automaticSuccessor() string {
	switch {
	case m.handoff.notBefore > m.at.Now:
		return ""
	case m.stopping || m.place() < 0:
		return m.Successor()
	case m.at.NoBetterDisk && !m.addressSilent:
		return ""
	case (m.noFailbackUntil > m.at.Now || m.at.BeginsSlowly) && !m.unreachable:
		return ""
	}
	return m.succession().Due()
}
