package role

import (
	"cmp"
	"errors"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// handoff is the active node's state during a handoff, which has four steps:
//
//  1. The active node freezes its tables and sends Offer with the end of its log.
//  2. The successor sends Ready once its copy has reached that index.
//  3. The active node sends TakeOver and is fenced.
//  4. The successor becomes active.
type handoff struct {
	to string
	id uint64
	// keep is the hold-off that an operator has asked for. chosen is the result of [Chooses].
	keep   time.Duration
	chosen bool
	// deadline is when the handoff fails, or when the fenced node stops waiting.
	deadline lockcore.Instant
	// notBefore is the earliest start of the next automatic handoff.
	notBefore lockcore.Instant
}

// Errors of [HandoffRequested].
var (
	ErrNotActive   = errors.New("this node is not active")
	ErrNoSuccessor = errors.New("no other node is alive and in sync")
	ErrUnderWay    = errors.New("a handoff is under way")
)

func (m *Machine) requestHandoff(to string, keep time.Duration) error {
	best := m.Successor()
	if to != "" {
		best = ""
		if p := m.peer(to); p != nil && p.synced && m.reaches(p) && !p.last.Stopping {
			best = to
		}
	}
	switch {
	case m.role == HandingOff:
		return ErrUnderWay
	case m.role != Active:
		return ErrNotActive
	case best == "":
		return ErrNoSuccessor
	}
	m.beginHandoff(best, m.cfg.FailureTimeout, keep)
	m.handoff.chosen = Chooses(to, keep)
	return nil
}

// beginHandoff is step 1.
func (m *Machine) beginHandoff(to string, within time.Duration, keep time.Duration) {
	m.round++
	m.handoff = handoff{to: to, id: m.round, keep: keep, deadline: m.after(within)}
	m.role = HandingOff
	m.log.HandoffStarted(to)
	m.emit(Output{Kind: Freeze})
	m.send(to, Message{Offer: &Offer{ID: m.handoff.id, Generation: m.generation, Keep: cmp.Or(keep, m.holdOffs.Left(m.cfg.Self, m.at.Now))}})
}

// evaluateHandingOff abandons a handoff that cannot succeed. Before TakeOver is sent, the node can
// safely stay active.
func (m *Machine) evaluateHandingOff() {
	p := m.peer(m.handoff.to)
	if p != nil && m.reaches(p) && p.synced && m.handoff.deadline > m.at.Now {
		return
	}
	m.log.HandoffFailed(m.handoff.to)
	m.role = Active
	pause := m.cfg.FailureTimeout
	if m.stopping {
		pause = m.cfg.Heartbeat
	}
	m.handoff = handoff{notBefore: m.after(pause)}
	m.emit(Output{Kind: Thaw})
}

// receiveReady is step 3. From here on the node is fenced, even if messages are lost. It can become
// active again only as a candidate, like any other node.
func (m *Machine) receiveReady(p *peer, id uint64) {
	if m.role != HandingOff || p.addr != m.handoff.to || id != m.handoff.id {
		return
	}
	if m.handoff.keep > 0 {
		m.holdOffs.Set(m.cfg.Self, m.at.Now, m.handoff.keep)
	}
	m.noFailbackUntil = m.after(m.cfg.Heartbeat)
	m.send(p.addr, Message{TakeOver: id})
	m.log.HandoffDone(p.addr)
	m.emit(Output{Kind: Demote})
	m.emit(Output{Kind: Buffer})
	m.role = Fenced
	m.handoff.deadline = m.after(m.cfg.FailureTimeout)
	m.round++
	m.ask(p)
}

// evaluateFenced waits until the successor is active. Ask follows TakeOver on the link, so a
// successor that is not active when it answers will not take over.
func (m *Machine) evaluateFenced() {
	p := m.peer(m.handoff.to)
	if _, ok := m.bestClaim(); !ok && p != nil && m.live(p) && p.answered != m.round && m.handoff.deadline > m.at.Now {
		return
	}
	m.becomeStandby()
	m.follow()
}

// receiveOffer records an offer on the successor's side.
func (m *Machine) receiveOffer(p *peer, o *Offer) {
	if m.role != Standby || p.addr != m.following || p.last == nil || o.Generation != m.generation || m.stopping {
		return
	}
	m.offered, m.ready = o, false
	m.holdOffs.Set(p.addr, m.at.Now, o.Keep)
}

// answerOffer is step 2.
func (m *Machine) answerOffer() {
	o := m.offered
	if o == nil || m.ready {
		return
	}
	c := m.at.Copy
	if c.Generation != o.Generation || c.Index < o.Index {
		return
	}
	m.ready = true
	m.send(m.following, Message{Ready: o.ID})
}

// receiveTakeOver is step 4.
func (m *Machine) receiveTakeOver(p *peer, id uint64) {
	if m.role != Standby || m.offered == nil || !m.ready || m.offered.ID != id || p.addr != m.following {
		return
	}
	p.last.Role = Fenced
	m.inherited = m.generation
	m.promote(true)
}
