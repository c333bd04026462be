package role

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// peer is the machine's view of another node.
type peer struct {
	Contact
	linked bool
	// everLinked reports whether there has been a link since the machine started.
	everLinked bool
	// refusedSince is the start of the current run of refused dials, or 0.
	refusedSince lockcore.Instant
	// rejectedAt is when the peer last rejected this node, or 0. A new link resets it.
	rejectedAt lockcore.Instant
	// asked and answered are the last rounds in which the peer was asked and has answered.
	asked, answered uint64
}

func (m *Machine) peer(addr string) *peer {
	for _, p := range m.peers {
		if p.addr == addr {
			return p
		}
	}
	return nil
}

func (m *Machine) linkUp(p *peer) {
	p.linked, p.everLinked = true, true
	p.refusedSince, p.rejectedAt = 0, 0
	p.synced = false
	p.asked, p.answered = 0, 0
	if p.last != nil && p.last.Stopping {
		// The peer has probably restarted. If it is still stopping, its next heartbeat says so.
		restarted := *p.last
		restarted.Stopping = false
		p.last = &restarted
	}
	p.Heard(m.at.Now)
	m.send(p.addr, Message{Heartbeat: m.heartbeat()})
	if m.role == Candidate || m.role == Verifying || m.role == Fenced && p.addr == m.handoff.to {
		m.ask(p)
	}
	if p.addr == m.following {
		m.emit(Output{Kind: Join, Peer: p.addr, Generation: m.generation})
	}
}

// startRefusals is the number of heartbeats for which a peer that was never linked must refuse
// dials before it is considered dead. Its listener may come up after its node.
const startRefusals = 2

func (m *Machine) dialFailed(p *peer, refused, rejected bool) {
	switch {
	case rejected:
		if p.rejectedAt == 0 && m.role == Starting {
			m.note(true, "held-back-by-peer", "not serving clients: rejected by a peer that may be active", p.addr)
		}
		p.rejectedAt, p.refusedSince = max(m.at.Now, 1), 0
	case refused:
		p.rejectedAt = 0
		if p.refusedSince == 0 {
			p.refusedSince = max(m.at.Now, 1)
		}
	default:
		p.refusedSince = 0
	}
}

// refused reports whether refused dials show that the peer's process is not running.
//
// A refused dial means at once that a peer is gone. At a start that takes two heartbeats, because a listener
// may open later than its node. A name that does not resolve makes a new node wait, and is silence for any
// other.
func (m *Machine) refused(p *peer) bool {
	if p.linked || p.refusedSince == 0 {
		return false
	}
	return p.everLinked || p.refusedSince.Add(startRefusals*m.cfg.Heartbeat) <= m.at.Now
}

// silent reports whether the peer has sent nothing for the failure timeout.
func (m *Machine) silent(p *peer) bool {
	return p.Silent(m.at.Now, m.cfg.FailureTimeout)
}

// reaches reports whether the peer is live and linked.
func (m *Machine) reaches(p *peer) bool { return p.linked && m.live(p) }

// live reports whether this node has recent, direct evidence that the peer is running.
func (m *Machine) live(p *peer) bool {
	return p.Alive(m.at.Now, m.cfg.FailureTimeout) && !m.refused(p)
}

// liveAnywhere reports whether the peer is live, or a reachable peer reaches it.
func (m *Machine) liveAnywhere(p *peer) bool { return m.live(p) || m.ReachedByOthers(p.addr) }

// ReachedByOthers reports whether a reachable peer reaches the node at addr, which need not be listed.
func (m *Machine) ReachedByOthers(addr string) bool {
	return slices.ContainsFunc(m.peers, func(q *peer) bool {
		return q.addr != addr && m.reaches(q) && slices.Contains(q.last.Hears, addr)
	})
}

// settled reports whether the peer has announced its role or is known to be dead.
func (m *Machine) settled(p *peer) bool {
	if m.rejected(p) {
		return m.at.WaitIsOver
	}
	return m.reaches(p) || m.refused(p) || m.silent(p)
}

// unknown reports whether the peer may be running but has not had time to announce its role. A node
// that has just started can lose the active node before it reaches the others.
func (m *Machine) unknown(p *peer) bool {
	return p.last == nil && !m.refused(p) && !m.silent(p) && !m.rejected(p)
}

// rejected reports whether the peer recently rejected this node. It is running, in an unknown role.
func (m *Machine) rejected(p *peer) bool {
	return !p.linked && p.rejectedAt != 0 && p.rejectedAt.Add(m.cfg.FailureTimeout+2*m.cfg.Heartbeat) > m.at.Now
}

// declareDead marks peers that are no longer live. It closes their links, so that late frames
// cannot revive them.
func (m *Machine) declareDead() {
	for _, p := range m.peers {
		if !p.Known() || m.live(p) {
			continue
		}
		if p.linked {
			m.emit(Output{Kind: CloseLink, Peer: p.addr})
			p.linked, p.synced = false, false
		}

		p.DeclareDead(m.rejected(p))
		if !slices.ContainsFunc(m.peers, m.live) {
			m.log.Alone(m.cfg.Self)
		}
	}
}

// peerDue returns the peer's next deadline.
func (m *Machine) peerDue(p *peer) lockcore.Instant {
	due := lockcore.Never
	consider := func(at lockcore.Instant, d time.Duration) {
		if at = at.Add(d); at > m.at.Now {
			due = min(due, at)
		}
	}
	consider(p.silentSince, m.cfg.FailureTimeout)
	if p.refusedSince != 0 {
		consider(p.refusedSince, startRefusals*m.cfg.Heartbeat)
	}
	if p.rejectedAt != 0 {
		consider(p.rejectedAt, m.cfg.FailureTimeout+2*m.cfg.Heartbeat)
	}
	if p.synced {
		consider(p.syncedSince, p.crashes.failbackDelay(m.at.Now, m.cfg.FailbackDelay))
		consider(m.holdOffs.Until(p.addr), 0)
	}
	return due
}

// forgetUnlisted drops dead peers that are no longer on the list.
func (m *Machine) forgetUnlisted() {
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool {
		if m.live(p) || slices.Contains(m.cfg.Peers, p.addr) {
			return false
		}
		m.emit(Output{Kind: ForgetPeer, Peer: p.addr})
		return true
	})
}
