package quorum

import (
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/cluster"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/roster"
	"github.com/caddylock/caddylock/replication/service"
)

// A node that is configured for another mode stays in its quorum until all nodes are. Then the leader
// commits its last decisions and leaves, and the others follow when they hear it in the new mode.
// Without a majority there is no leader to wait for.

// stillWantQuorum returns the peers that are not known to be configured for another mode.
func (e *Engine) stillWantQuorum() (addrs []string) {
	for _, p := range e.Listed() {
		if !e.Present(p) || p.Mode.WantsQuorum {
			addrs = append(addrs, p.Addr)
		}
	}
	return addrs
}

func (e *Engine) allWantOut() bool {
	return !e.Env.Options().Quorum && !e.stopping && len(e.stillWantQuorum()) == 0
}

func (e *Engine) mayLeave() bool {
	switch {
	case e.stopping:
		return false
	case e.Env.Options().Quorum:
		return e.Log.Identity().Cluster == 0 && e.OtherModeGoesOn()
	case !e.Log.Formed() || len(e.Config.Peers) < 2:
		return true
	case e.lead != nil:
		return e.lead.serving && e.handoffs.current == nil && e.allWantOut() && e.State.Mode() == service.Frozen && e.drained()
	}
	return e.view.active == "" && (e.leaderHasLeft() || e.allWantOut() && !e.ReachesMajority(e.Voters()))
}

// leaderHasLeft reports whether a node in another mode knows a generation that no node of the quorum
// has. A node that has merely lost its log knows the quorum's generations from their heartbeats.
func (e *Engine) leaderHasLeft() bool {
	inside, outside := e.view.generation, uint64(0)
	for _, p := range e.Peers {
		switch {
		case !e.Present(p):
		case !p.Mode.InQuorum:
			outside = max(outside, p.Heartbeat.Generation, p.Heartbeat.Seen)
		case p.Mode.WantsQuorum && p.Mode.QuorumFormed:
			return false
		default:
			inside = max(inside, p.Heartbeat.Generation)
		}
	}
	return outside > inside
}

func (e *Engine) evaluateLeaving() {
	if !e.leaveRequested && e.mayLeave() {
		e.leaveRequested = true
		e.Env.Go(e.OnLeave)
	}
}

// Detach stops the engine if the node may leave the quorum, and returns what package cluster needs to
// go on. The caller then closes the links. The journal stays valid until the next mode replaces it.
func (e *Engine) Detach() (s cluster.Switch, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.running || !e.mayLeave() {
		e.leaveRequested = false
		return s, false
	}
	if e.lead != nil {
		s.OwesGrants = slices.ContainsFunc(e.Peers, func(p *roster.Peer) bool { return e.Alive(p) && !p.Mode.InQuorum && p.ClaimsActive() })
		e.endLeadership()
	}
	e.halt()
	e.Shards.StartClock()
	e.Ledger.Memory.SetStandbyLimit(0)
	e.Sender.SkipTo(e.batcher.Round())
	state := e.Log.State()
	s.Generation, s.Moves, s.Position = max(state.Generation, e.view.generation)+1, e.view.moves, state.Origin
	if e.Log.Formed() {
		s.Position = oplog.Position{Generation: state.Generation, Index: state.Decisions}
		e.Env.Log().Warn("left the quorum: a partition can give a key two holders again", zap.String("event", "quorum-left"),
			zap.String("replication", e.Env.Options().Replication()), zap.Int("keys", e.Ledger.Keys.Used()))
	}
	if !e.Log.Loaded() {
		s.Position = oplog.Position{}
	}
	s.Position.LogID, s.Position.SyncingGeneration = 0, s.Position.Generation // No log continues this copy.
	return s, true
}
