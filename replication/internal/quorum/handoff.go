package quorum

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/role"
)

// handoffs moves the active role on purpose: for an operator, a stop or a node of higher priority.
type handoffs struct {
	// current is nil unless a handoff from this node is under way.
	current *handoff
	// notBefore delays the next failback after a failed handoff.
	notBefore lockcore.Instant
	holdOffs  role.HoldOffs
}

// handoff freezes the tables, waits until all replies have left, and then transfers the leadership.
type handoff struct {
	to              *Peer
	began, deadline lockcore.Instant
	// from is the leadership that ends. transferred reports whether Raft was asked to transfer it.
	from        *leadership
	transferred bool
	// chosen is the result of [role.Chooses]. heldOffBefore is the end of this node's earlier hold-off.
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
	for _, p := range e.Peers {
		e.noteSync(p)
	}
	switch h := e.handoffs.current; {
	case h == nil:
		if to := e.dueSuccessor(); to != nil {
			e.beginHandoff(to)
		}
	case e.lead == nil && e.activePeer() != nil:
		e.view.moves.Handoffs.Add(e.Now.Since(h.began))
		e.handoffs.current = nil
		e.Env.Log().Info("handed off", zap.String("event", "handoff-done"), zap.String("peer", e.activePeer().Addr))
	case h.deadline <= e.Now, e.lead != nil && (e.lead != h.from || !e.Present(h.to)):
		e.failHandoff()
	case e.lead != nil && !h.transferred && e.drained():
		h.transferred = true
		e.raft.TransferLeader(h.to.Status.Node)
	}
}

// noteSync logs a standby that has caught up, unless it lagged only for a moment.
func (e *Engine) noteSync(p *Peer) {
	if !e.inSync(p) {
		p.SyncedSince = 0
		return
	}
	if p.LastSynced == 0 || e.Now.Since(p.LastSynced) > e.Timeout() {
		e.Env.Log().Info("a standby is in sync", zap.String("event", "standby-synced"), zap.String("peer", p.Addr))
	}
	p.SyncedSince, p.LastSynced = cmp.Or(p.SyncedSince, e.Now, 1), e.Now
}

// dueSuccessor returns the peer that should be active instead of this node, or nil.
func (e *Engine) dueSuccessor() *Peer {
	if e.lead == nil || !e.lead.serving {
		return nil
	}
	if e.stopping {
		return e.successor()
	}
	for _, p := range e.ByPriority() {
		if e.Replaces(p) && e.obstacle(p) == "" && e.handoffs.notBefore <= e.Now {
			return p
		}
		delay := p.Crashes.FailbackDelay(e.Now, e.Env.Options().FailbackDelay)
		precedes := !e.heldOff(p.Addr) && (e.Priority(p.Addr) < e.Priority(e.Config.Advertise) || e.heldOff(e.Config.Advertise))
		if precedes && e.obstacle(p) == "" && e.Now.Since(p.SyncedSince) >= delay && e.handoffs.notBefore <= e.Now &&
			slices.Equal(p.Heartbeat.Peers, e.Config.Peers) {
			return p
		}
	}
	return nil
}

// successor returns the best peer that can take over, or nil. It prefers one that is not held off.
func (e *Engine) successor() (best *Peer) {
	for _, p := range e.Listed() {
		if e.obstacle(p) == "" && (best == nil || e.heldOff(best.Addr) && !e.heldOff(p.Addr)) {
			best = p
		}
	}
	return best
}

// obstacle says why a peer cannot take over, or returns "".
func (e *Engine) obstacle(p *Peer) string {
	switch m := e.Member(p.Status.Node); {
	case !e.Present(p) && p.DialErr != nil:
		return fmt.Sprintf("is unreachable (%v)", p.DialErr)
	case !e.Present(p):
		return "is unreachable"
	case p.Heartbeat.Stopping:
		return "is stopping"
	case p.Status.Failing:
		return "cannot write its journal"
	case m == nil || !m.Voter || p.SyncedSince == 0:
		return "is still catching up"
	}
	return ""
}

func (e *Engine) beginHandoff(to *Peer) {
	limit := e.Timeout()
	if e.stopping {
		limit = min(limit, engine.MaxStopHandoff)
	}
	e.handoffs.current = &handoff{to: to, began: e.Now, deadline: e.Now.Add(limit), from: e.lead, heldOffBefore: e.handoffs.holdOffs.Until(e.Config.Advertise)}
	e.Env.Log().Info("handing off", zap.String("event", "handoff-started"), zap.String("peer", to.Addr))
	e.evaluateService() // The tables must be frozen before they count as drained.
	e.unsettled = true
}

func (e *Engine) failHandoff() {
	h := e.handoffs.current
	e.handoffs.current, e.handoffs.notBefore = nil, e.Now.Add(e.Timeout())
	e.view.moves.FailedHandoffs++
	if e.lead != nil {
		e.raft.TransferLeader(e.Log.Identity().Node) // This cancels the transfer.
		e.holdOff(h.heldOffBefore.Until(e.Now))
		e.Env.Log().Warn("handoff failed: this node stays active", zap.String("event", "handoff-failed"), zap.String("peer", h.to.Addr))
	}
}

func (e *Engine) heldOff(addr string) bool { return e.handoffs.holdOffs.Until(addr) > e.Now }

// holdOff replaces this node's hold-off, and announces it at once.
func (e *Engine) holdOff(d time.Duration) {
	e.handoffs.holdOffs.Set(e.Config.Advertise, e.Now, d)
	e.view.nextHeartbeat = e.Now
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
		var successor *Peer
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

func (e *Engine) chooseSuccessor(to string) (*Peer, error) {
	p := e.PeerAt(to)
	if to == "" {
		p = e.successor()
	}
	if p != nil && e.obstacle(p) == "" {
		return p, nil
	}
	return nil, engine.NoSuccessorError(&e.Config, to, p != nil, func(addr string) string { return e.obstacle(e.PeerAt(addr)) })
}

// AwaitHandoff implements [engine.Engine].
func (e *Engine) AwaitHandoff(ctx context.Context) (active string, err error) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	e.WaitWhile(ctx, 2*e.Timeout(), func() bool { return e.running && (e.handoffs.current != nil || e.view.active == "") })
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
