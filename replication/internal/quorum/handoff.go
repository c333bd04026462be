package quorum

import (
	"context"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/role"
)

// handoffs is the state of planned moves of the active role. The leader hands off when an operator asks,
// when it stops, and when [role.Succession.Due] says so.
type handoffs struct {
	// current is nil unless a handoff from this node is under way.
	current *handoff
	// notBefore delays the next failback after a failed handoff.
	notBefore lockcore.Instant
	holdOffs  role.HoldOffs
}

// handoff is one attempt to hand off. The leader stops deciding, waits until its last round is committed,
// and then asks Raft to transfer the leadership.
type handoff struct {
	to              *peerState
	began, deadline lockcore.Instant
	// from is the leadership that began the handoff. transferred reports whether Raft was asked to
	// transfer it.
	from        *leadership
	transferred bool
	// chosen reports whether this handoff ends the successor's hold-off (see [role.Chooses]).
	// heldOffBefore is when this node's previous hold-off ends. A failed handoff restores that one.
	chosen        bool
	heldOffBefore lockcore.Instant
}

func (h *handoffs) transferring() bool { return h.current != nil && h.current.transferred }

func (h *handoffs) deadline() lockcore.Instant {
	if h.current == nil {
		return 0
	}
	return h.current.deadline
}

func (e *Engine) evaluateHandoff() {
	for _, p := range e.peers {
		e.noteSync(p)
	}
	switch h := e.handoffs.current; {
	case h == nil:
		if to := e.dueSuccessor(); to != nil {
			e.beginHandoff(to)
		}
	case e.lead == nil && e.activePeer() != nil:
		e.view.moves.Handoffs.Add(e.now.Since(h.began))
		e.handoffs.current = nil
		e.log.HandoffDone(e.activePeer().addr)
	case h.deadline <= e.now, e.lead != nil && (e.lead != h.from || !e.present(h.to) || h.to.status.Failing):
		e.failHandoff()
	case e.lead != nil && !h.transferred && e.drained():
		h.transferred = true
		e.raft.TransferLeader(h.to.status.Node)
	}
}

// noteSync records whether a peer is in sync. It logs a peer that has caught up, unless the peer lagged
// for less than the failure timeout.
func (e *Engine) noteSync(p *peerState) {
	synced := e.inSync(p)
	p.SetSynced(e.now, synced)
	if !synced {
		return
	}

	if p.lastSynced == 0 || e.now.Since(p.lastSynced) > e.timeout() {
		e.log.StandbySynced(p.addr)
	}
	p.lastSynced = e.now
}

// dueSuccessor returns the peer to which this leader should hand off now without being asked, or nil.
func (e *Engine) dueSuccessor() *peerState {
	if e.lead == nil || !e.lead.serving {
		return nil
	}
	if e.stopping {
		return e.successor()
	}
	if e.handoffs.notBefore > e.now {
		return nil
	}

	for _, p := range e.byPriority() {
		if e.replaces(p) && e.obstacle(p) == "" && !p.Heartbeat().Unreachable {
			return p
		}
	}
	return e.peerAt(e.succession().Due())
}

// successor returns the best peer that can take over, or nil.
func (e *Engine) successor() *peerState { return e.peerAt(e.succession().Best()) }

func (e *Engine) succession() *role.Succession {
	s := &role.Succession{
		Now: e.now, Self: e.config.Advertise, Peers: e.config.Peers, Unreachable: e.view.unreachable,
		FailbackDelay: e.Env.Options().FailbackDelay, HoldOffs: &e.handoffs.holdOffs,
	}
	for _, p := range e.listed() {
		if e.obstacle(p) == "" {
			s.Ready = append(s.Ready, &p.Contact)
		}
	}
	return s
}

// obstacle returns why a peer cannot take over, or "" if it can.
func (e *Engine) obstacle(p *peerState) string {
	switch m := e.member(p.status.Node); {
	case !e.present(p) && p.dialErr != nil:
		return fmt.Sprintf("is unreachable (%v)", p.dialErr)
	case !e.present(p):
		return "is unreachable"
	case p.Heartbeat().Stopping:
		return "is stopping"
	case p.status.Failing:
		return "cannot write its journal"
	case m == nil || !m.Voter || !e.inSync(p):
		return "is still catching up"
	}
	return ""
}

// handoffSyncs is how many syncs in a row a handoff can take: two for the leader's last rounds, the election, and
// two for the successor's first entry and first round.
const handoffSyncs = 2 + electionSyncs + 2

func (e *Engine) beginHandoff(to *peerState) {
	limit := e.timeout()
	if e.stopping {
		limit = min(limit, engine.MaxStopHandoff)
	}
	limit += handoffSyncs * e.syncTime()
	e.handoffs.current = &handoff{to: to, began: e.now, deadline: e.now.Add(limit), from: e.lead, heldOffBefore: e.handoffs.holdOffs.Until(e.config.Advertise)}
	e.log.HandoffStarted(to.addr)
	e.evaluateService() // Freeze the tables now, so that no decision follows the check in drained.
	e.unsettled = true
}

func (e *Engine) failHandoff() {
	h := e.handoffs.current
	e.handoffs.current, e.handoffs.notBefore = nil, e.now.Add(e.timeout())
	e.view.moves.FailedHandoffs++
	if e.lead != nil {
		e.raft.TransferLeader(e.raftLog.Identity().Node) // This cancels the transfer.
		e.holdOff(h.heldOffBefore.Until(e.now))
		e.log.HandoffFailed(h.to.addr)
	}
}

// holdOff keeps the active role away from this node for d, and tells the peers at once. It replaces any
// earlier hold-off.
func (e *Engine) holdOff(d time.Duration) {
	e.handoffs.holdOffs.Set(e.config.Advertise, e.now, d)
	e.view.nextHeartbeat = e.now
}

// DrainStandby implements [engine.Engine].
func (e *Engine) DrainStandby(keep time.Duration) (active string) {
	e.handleChange(func() {
		if active = e.following(); active != "" {
			e.holdOff(keep)
		}
	})
	return active
}

// RequestHandoff implements [engine.Engine].
func (e *Engine) RequestHandoff(to string, keep time.Duration) error {
	err := role.ErrNotActive
	e.handleChange(func() {
		var successor *peerState
		switch {
		case e.handoffs.current != nil:
			err = role.ErrUnderWay
		case e.lead == nil || !e.lead.serving:
			err = engine.NotActiveError(e.following())
		default:
			if successor, err = e.chooseSuccessor(to); err == nil {
				e.beginHandoff(successor)
				if e.handoffs.current.chosen = role.Chooses(to, keep); keep > 0 {
					e.holdOff(keep)
				}
			}
		}
	})
	return err
}

func (e *Engine) chooseSuccessor(to string) (*peerState, error) {
	p := e.peerAt(to)
	if to == "" {
		p = e.successor()
	}
	if p != nil && e.obstacle(p) == "" {
		return p, nil
	}
	return nil, engine.NoSuccessorError(&e.config, to, p != nil, func(addr string) string { return e.obstacle(e.peerAt(addr)) })
}

// AwaitHandoff implements [engine.Engine].
func (e *Engine) AwaitHandoff(ctx context.Context) (active string, err error) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	limit := 2*e.timeout() + handoffSyncs*e.syncTime()
	e.WaitWhile(ctx, limit, func() bool { return e.running && (e.handoffs.current != nil || e.view.active == "") })
	switch {
	case !e.running:
		return "", env.ErrStopped
	case e.handoffs.current != nil || e.view.active == "":
		return "", engine.ErrHandoffUnsure
	case e.lead != nil:
		return "", engine.ErrHandoffFailed
	}
	return e.view.active, nil
}

// Following implements [engine.Engine].
func (e *Engine) Following() string {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	return e.following()
}

func (e *Engine) following() string {
	if e.lead != nil {
		return ""
	}
	return e.view.active
}
