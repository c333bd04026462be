package role

import (
	"errors"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// handoff is the passing on of the role, on the giver's side.
type handoff struct {
	to string
	id uint64
	// until is when it has failed, or the fenced node waits no longer.
	until lockcore.Instant
	// notBefore is when the next one may begin by itself.
	notBefore lockcore.Instant
}

// Errors of Handoff.
var (
	ErrNotActive   = errors.New("this node is not active")
	ErrNoSuccessor = errors.New("no other node is alive and in sync")
	ErrUnderWay    = errors.New("a handoff is under way")
)

// Handoff passes the role on to a node that is in sync, or to the best one if to is
// empty. For keep the giver does not want it back.
func (m *Machine) Handoff(at Observed, to string, keep time.Duration) ([]Output, error) {
	m.begin(at)
	best := m.successor()
	if to != "" {
		best = ""
		if p := m.peer(to); p != nil && p.synced && m.hears(p) && !p.beat.Stopping {
			best = to
		}
	}
	var err error
	switch {
	case m.role == HandingOff:
		err = ErrUnderWay
	case m.role != Active:
		err = ErrNotActive
	case best == "":
		err = ErrNoSuccessor
	default:
		m.beginHandoff(best, m.cfg.FailureTimeout, keep)
	}
	return m.finish(), err
}

// beginHandoff is step 1: nothing is decided any more, and the successor is told how
// far the log goes.
func (m *Machine) beginHandoff(to string, within time.Duration, keep time.Duration) {
	m.round++
	m.handoff = handoff{to: to, id: m.round, until: m.later(within)}
	m.role = HandingOff
	m.note(false, "handoff-started", "handing off", to)
	m.emit(Output{Kind: Freeze})
	m.send(to, Message{Offer: &Offer{ID: m.handoff.id, Generation: m.generation, Keep: keep}})
}

// evaluateHanding gives a handoff up that cannot succeed. Up to "take over" any
// failure means that this node goes on as before.
func (m *Machine) evaluateHanding() {
	p := m.peer(m.handoff.to)
	if p != nil && m.hears(p) && p.synced && m.handoff.until > m.at.Now {
		return
	}
	m.note(true, "handoff-failed", "the handoff failed, this node goes on", m.handoff.to)
	m.role = Active
	pause := m.cfg.FailureTimeout
	if m.stopping {
		pause = m.cfg.Heartbeat
	}
	m.handoff = handoff{notBefore: m.later(pause)}
	m.emit(Output{Kind: Thaw})
}

// successorReady is step 3: from here on this node is fenced, whatever answer gets
// lost. It can become active again only as any node can.
func (m *Machine) successorReady(p *peer, id uint64) {
	if m.role != HandingOff || p.addr != m.handoff.to || id != m.handoff.id {
		return
	}
	m.send(p.addr, Message{TakeOver: id})
	m.note(false, "handoff-done", "handed off", p.addr)
	m.emit(Output{Kind: Demote})
	m.emit(Output{Kind: Buffer})
	m.role = Fenced
	m.handoff.until = m.later(m.cfg.FailureTimeout)
	m.round++
	m.ask(p)
}

// evaluateFenced waits to hear that the successor is active. The question goes out
// behind "take over", so an answer that it is not means that it will not be.
func (m *Machine) evaluateFenced() {
	p := m.peer(m.handoff.to)
	if _, ok := m.best(); !ok && p != nil && m.lives(p) && p.answered != m.round && m.handoff.until > m.at.Now {
		return
	}
	m.becomeStandby()
	m.follow()
}

// offer is step 2, on the successor's side.
func (m *Machine) offer(p *peer, o *Offer) {
	if m.role != Standby || p.addr != m.following || p.beat == nil || o.Generation != m.generation || m.stopping {
		return
	}
	m.offered, m.ready = o, false
	p.holdOff = 0
	if o.Keep > 0 {
		p.holdOff = m.later(o.Keep)
	}
}

// answerOffer says so once this node has everything.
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

// takeOver is step 4.
func (m *Machine) takeOver(p *peer, id uint64) {
	if m.role != Standby || m.offered == nil || !m.ready || m.offered.ID != id || p.addr != m.following {
		return
	}
	p.beat.Role = Fenced
	m.promote(true)
}
