package role

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// beat sends heartbeats when they are due, and at once when their content or their pace
// has changed.
func (m *Machine) beat() {
	h, pace := m.describe(), m.pace()
	summary := fmt.Sprint(h.Role, h.Generation, h.Active, h.Hears, h.Peers, h.Candidate, h.Stopping, h.Unreachable, h.Timeout, pace)
	if summary == m.told && m.at.Now < m.nextBeat {
		return
	}
	m.told = summary
	m.nextBeat = m.at.Now.Add(pace)
	for _, p := range m.peers {
		if p.linked {
			m.send(p.addr, Message{Heartbeat: h})
		}
	}
}

// usualTimeout is after how much silence a peer takes this node for dead, unless it says
// that it is less.
const usualTimeout = 2 * time.Second

// fastestPace is enough for the shortest failure timeout that can be configured. Nodes that
// send a heartbeat for each that they get would do nothing else.
const fastestPace = 5 * time.Millisecond

// pace is how often heartbeats are sent: often enough also for a peer that waits for
// less long than this node would, because it was not reloaded yet.
func (m *Machine) pace() time.Duration {
	pace := min(m.cfg.Heartbeat, usualTimeout/2)
	for _, p := range m.peers {
		if p.linked && p.beat != nil && p.beat.Timeout > 0 {
			pace = min(pace, max(p.beat.Timeout/2, fastestPace))
		}
	}
	return pace
}

// heartbeat takes in what a peer tells of itself.
func (m *Machine) heartbeat(p *peer, h *Heartbeat) {
	if max(h.Generation, h.Seen) > oplog.MaxGeneration {
		m.note(true, "peer-generation-invalid", "a peer names a generation that cannot be, so it is not believed", p.addr)
		return
	}
	m.compareLists(p, h.Peers)
	if p.beat == nil || p.dead {
		m.note(false, "peer-alive", "a peer is alive", p.addr)
	}
	p.dead = false
	p.beat = h
	if h.Role == Active {
		p.holdOff = 0 // It got the role back all the same, so after a crash it may have it again.
	}
	m.removed = false
	m.seen = max(m.seen, h.Generation, h.Seen)
	if p.addr == m.following {
		m.holdOff(p)
	}
	if h.Answers != 0 && h.Answers == p.asked {
		p.answered = h.Answers
	}
}

// compareLists tells the operator that a peer has another peers list, once for as
// long as nothing changes.
func (m *Machine) compareLists(p *peer, theirs []string) {
	var difference string
	if !slices.Equal(theirs, m.cfg.Peers) {
		difference = fmt.Sprintf("a peer has another peers list: this node has %v, that one %v", m.cfg.Peers, theirs)
	}
	switch difference {
	case p.difference:
	case "":
		m.note(false, "peers-lists-agree", "a peer has the same peers list again", p.addr)
	default:
		m.note(true, "peers-lists-differ", difference, p.addr)
	}
	p.difference = difference
}

// ask asks a peer anew who is active and how far its copy has got.
func (m *Machine) ask(p *peer) {
	p.asked, p.answered = m.round, 0
	m.send(p.addr, Message{Ask: m.round})
}

// askAll begins a round.
func (m *Machine) askAll(until lockcore.Instant) {
	m.round++
	m.askedUntil = until
	for _, p := range m.peers {
		if p.linked {
			m.ask(p)
		}
	}
}

// unanswered reports whether an answer of this round is still to be expected.
func (m *Machine) unanswered() bool {
	for _, p := range m.peers {
		if m.lives(p) && p.answered != m.round {
			return true
		}
	}
	return false
}
