package role

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// peer is what a machine knows of another node.
type peer struct {
	addr   string
	linked bool
	// everLinked: there was a link since the machine started.
	everLinked bool
	// silentSince is when there was last a sign of life, or the machine began to
	// listen.
	silentSince lockcore.Instant
	// refusedSince is since when every dial was refused; 0 if the last was not.
	refusedSince lockcore.Instant
	// rejectedAt is when the peer last did not accept this node; 0 for never since
	// the last link.
	rejectedAt lockcore.Instant
	// dead: declared so, until the peer tells anew what it is.
	dead bool
	// beat is the last heartbeat; nil before the first one.
	beat *Heartbeat
	// difference is what the log says of its peers list; empty if it is this node's.
	difference string
	// asked and answered are the rounds it was last asked in and has answered.
	asked, answered uint64
	// synced: it follows this node and has all it needs.
	synced      bool
	syncedSince lockcore.Instant
	// crashes counts how often it lost the role by a crash, crashedAt is the last
	// time; holdOff is until when it does not want the role back.
	crashes   int
	crashedAt lockcore.Instant
	holdOff   lockcore.Instant
}

// Known is what a machine knows of a node of its cluster.
type PeerInfo struct {
	// Role is the node's by its own last word; empty while it is not heard.
	Role Role
	// Position is how far its copy had got by then, also if it is not heard any more;
	// for an active node the end of its log.
	Position oplog.Position
	// Heard is when it last gave a sign of life.
	Heard lockcore.Instant
	// Waiting is how many acquires wait there; nil unless it is active and says so.
	Waiting *int
	// HeldOff is for how long yet an operator wants it not to get the active role back.
	HeldOff time.Duration
	// Trouble is what its operator should look at, as a sentence; empty for nothing.
	Trouble string
}

// Known returns what is known of a node, which may be this one; nothing of one that is
// no peer.
func (m *Machine) PeerInfo(addr string) PeerInfo {
	if addr == m.cfg.Self {
		return PeerInfo{
			Role: m.role, Position: m.at.Copy, Heard: m.at.Now, HeldOff: m.selfHeldOff(), Trouble: unreachable(m.unreachable),
		}
	}
	p := m.peer(addr)
	if p == nil {
		return PeerInfo{}
	}
	k := PeerInfo{Heard: p.silentSince}
	if p.holdOff > m.at.Now {
		k.HeldOff = p.holdOff.Until(m.at.Now)
	}
	if p.beat != nil {
		k.Position = p.beat.Position
	}
	if m.lives(p) {
		k.Role, k.Waiting, k.Trouble = p.beat.Role, p.beat.Waiting, p.difference
		if k.Trouble == "" {
			k.Trouble = unreachable(p.beat.Unreachable)
		}
	}
	return k
}

// selfHeldOff is for how long yet this node is not to get the role back, as the active one says.
func (m *Machine) selfHeldOff() time.Duration {
	active := m.peer(m.following)
	if active == nil || active.beat == nil {
		return 0
	}
	return max(0, active.beat.HeldOff[m.cfg.Self]-m.at.Now.Since(active.silentSince))
}

func unreachable(is bool) string {
	if is {
		return "clients cannot reach it at its own address"
	}
	return ""
}

func (m *Machine) peer(addr string) *peer {
	for _, p := range m.peers {
		if p.addr == addr {
			return p
		}
	}
	return nil
}

func (p *peer) hear(now lockcore.Instant) { p.silentSince = max(p.silentSince, now) }

func (m *Machine) linked(p *peer) {
	p.linked, p.everLinked = true, true
	p.refusedSince, p.rejectedAt = 0, 0
	p.synced = false
	p.asked, p.answered = 0, 0
	if p.beat != nil && p.beat.Stopping {
		// That was the process before, unless this one says so, too.
		again := *p.beat
		again.Stopping = false
		p.beat = &again
	}
	p.hear(m.at.Now)
	m.send(p.addr, Message{Heartbeat: m.describe()})
	if m.role == Candidate || m.role == Verifying || m.role == Fenced && p.addr == m.handoff.to {
		m.ask(p)
	}
	if p.addr == m.following {
		m.emit(Output{Kind: Join, Peer: p.addr, Generation: m.generation})
	}
}

// startRefusals is for how many heartbeats a peer must be refused at the start
// before it counts as dead: listeners may come up after nodes.
const startRefusals = 2

func (m *Machine) dialFailed(p *peer, refused, rejected bool) {
	switch {
	case rejected:
		if p.rejectedAt == 0 && m.role == Starting {
			m.note(true, "held-back-by-peer", "this node serves nobody while a peer that may be active does not accept it", p.addr)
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

// refused reports whether the peer's process is known not to run.
func (m *Machine) refused(p *peer) bool {
	if p.linked || p.refusedSince == 0 {
		return false
	}
	return p.everLinked || p.refusedSince.Add(startRefusals*m.cfg.Heartbeat) <= m.at.Now
}

// silent reports whether nothing was heard of the peer for too long.
func (m *Machine) silent(p *peer) bool {
	return p.silentSince.Add(m.cfg.FailureTimeout) <= m.at.Now
}

// forgiveSilence is called before the failure timeout gets shorter by d. A live peer sends
// heartbeats for the old timeout until it learns the new one. So the new one counts from
// now, unless the old one ends first. A negative d changes nothing.
func (m *Machine) forgiveSilence(d time.Duration) {
	for _, p := range m.peers {
		if m.lives(p) {
			p.hear(min(m.at.Now, p.silentSince.Add(d)))
		}
	}
}

// hears reports whether this node hears the peer itself.
func (m *Machine) hears(p *peer) bool { return p.linked && m.lives(p) }

// lives reports whether the peer is alive as far as this node can tell by itself.
func (m *Machine) lives(p *peer) bool {
	return p.beat != nil && !p.dead && !m.refused(p) && !m.silent(p)
}

// alive reports whether the peer is alive: I hear it, or a live peer hears it.
func (m *Machine) alive(p *peer) bool { return m.lives(p) || m.heardByOthers(p.addr) }

func (m *Machine) heardByOthers(addr string) bool {
	for _, q := range m.peers {
		if q.addr != addr && m.hears(q) && slices.Contains(q.beat.Hears, addr) {
			return true
		}
	}
	return false
}

// settled reports whether it is known of a peer what it is, or that it is not.
func (m *Machine) settled(p *peer) bool {
	if m.rejected(p) {
		return false
	}
	return m.hears(p) || m.refused(p) || m.silent(p)
}

// unknown reports whether the peer may be there and has not had the time to say what it is.
// A node that has just been started can lose the active one before it hears of the others.
func (m *Machine) unknown(p *peer) bool {
	return p.beat == nil && !m.refused(p) && !m.silent(p) && !m.rejected(p)
}

// rejected reports whether the peer is there in an unknown role.
func (m *Machine) rejected(p *peer) bool {
	return !p.linked && p.rejectedAt != 0 && p.rejectedAt.Add(m.cfg.FailureTimeout+2*m.cfg.Heartbeat) > m.at.Now
}

// bury declares the peers dead that are silent. Their links are closed first, so
// that nothing that still comes is taken for a sign of life.
func (m *Machine) bury() {
	for _, p := range m.peers {
		if p.beat == nil || p.dead || m.lives(p) {
			continue
		}
		p.dead = true
		if p.linked {
			m.emit(Output{Kind: CloseLink, Peer: p.addr})
			p.linked, p.synced = false, false
		}
		m.mourn(p)
	}
}

// mourn tells the operator how a peer has ended.
func (m *Machine) mourn(p *peer) {
	switch {
	case p.beat.Stopping:
		m.note(false, "peer-stopped", "a peer has stopped", p.addr)
	case m.rejected(p):
		m.note(true, "peer-rejects-node", "a peer accepts this node no more, and counts as dead", p.addr)
	default:
		m.note(true, "peer-dead", "a peer is dead", p.addr)
	}
	if !slices.ContainsFunc(m.peers, m.lives) {
		m.note(true, "alone", "this node is alone: it hears no peer", m.cfg.Self)
	}
}

// peerDue is when something about the peer changes by time alone.
func (m *Machine) peerDue(p *peer) lockcore.Instant {
	due := lockcore.Never
	later := func(at lockcore.Instant, d time.Duration) {
		if at = at.Add(d); at > m.at.Now {
			due = min(due, at)
		}
	}
	later(p.silentSince, m.cfg.FailureTimeout)
	if p.refusedSince != 0 {
		later(p.refusedSince, startRefusals*m.cfg.Heartbeat)
	}
	if p.rejectedAt != 0 {
		later(p.rejectedAt, m.cfg.FailureTimeout+2*m.cfg.Heartbeat)
	}
	if p.synced {
		later(p.syncedSince, m.failbackDelay(p))
		later(p.holdOff, 0)
	}
	return due
}
