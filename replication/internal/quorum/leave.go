package quorum

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// A node stays in its quorum, whatever its configuration says, until it knows that the quorum has ended. A
// quorum ends in these steps:
//
//  1. All nodes are configured for another mode, and have the same peers list. The leader also waits for
//     the failback delay of the nodes before it on that list, because the first is active afterwards.
//  2. The leader stops deciding, and waits until every member has all entries.
//  3. The leader commits an entry that marks the end. No later leader decides anything.
//  4. Each node leaves when it applies that entry, or when a peer tells it of the end.
//
// If so many voters have lost their logs that no leader can be elected, the nodes leave after step 1.
//
// Each node that leaves stores the quorum's ID and sends it with its heartbeats, so a member that missed the
// entry leaves too. The log stays until a journal replaces it. A node that has served without one starts from
// its state file, or else from that log and in doubt.

// endPoll is how often the leader checks in step 2 whether all members have all entries.
const endPoll = 5 * time.Millisecond

// ended reports whether this node knows that its quorum has ended.
func (e *Engine) ended() bool {
	own := e.raftLog.Identity().Cluster
	return e.raftLog.State().Ended || own != 0 && own == e.view.endedQuorum
}

// SetEndedQuorum tells the engine the ID of the last quorum that this node has left, so that it does not
// join that one again. Call it before Start.
func (e *Engine) SetEndedQuorum(id uint64) { e.view.endedQuorum = id }

// stillWantQuorum returns the peers that delay step 1, because they are unreachable, are configured for a
// quorum, or have another peers list.
func (e *Engine) stillWantQuorum() (addrs []string) {
	for _, p := range e.byPriority() {
		if !e.present(p) || p.mode.WantsQuorum || !e.hasSameList(p) {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}

// allWantOut reports whether step 1 is complete.
func (e *Engine) allWantOut() bool {
	return !e.Env.Options().Quorum && !e.stopping && e.contradiction() == "" && len(e.stillWantQuorum()) == 0
}

// lagging returns the members that are not in sync with this leader.
func (e *Engine) lagging() (addrs []string) {
	for _, p := range e.byPriority() {
		if e.member(p.status.Node) != nil && !e.inSync(p) {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}

// ending reports whether this leader must stop deciding, because the quorum has ended or is about to end.
func (e *Engine) ending() bool {
	if e.ended() || e.view.endProposedBy == e.lead {
		return true
	}
	return e.allWantOut() && len(e.lagging()) == 0 && e.succession().Delayed() == ""
}

// proposeEnd proposes the end of the quorum (step 3) once every member has all entries (step 2).
func (e *Engine) proposeEnd() {
	l := e.lead
	if l == nil || !l.serving || l.changingMembers || e.handoffs.current != nil || e.ended() || !e.ending() {
		return
	}
	complete := e.State.Mode() == service.Frozen && e.drained()
	e.eachProgress(func(node, match uint64, _ bool) {
		complete = complete && (match == e.raftLog.Last() || e.peerWithID(node) == nil)
	})
	if !complete {
		e.Env.SetAlarm(&e.view.endAlarm, endPoll)
	} else if e.raft.ProposeConfChange(raftlog.EndOfQuorum()) == nil {
		l.changingMembers, e.view.endProposedBy = true, l
	}
}

// mayLeave reports whether this node may switch to another mode now.
func (e *Engine) mayLeave() bool {
	switch {
	case e.stopping:
		return false
	case e.ended():
		return true
	case e.raftLog.Identity().Cluster == 0:
		return !e.Env.Options().Quorum || e.otherModeGoesOn()
	case len(e.voters()) > 0: // Even if the quorum seems unformed, the news of its first commit may be late.
		return e.allWantOut() && e.abandoned()
	}
	return e.allWantOut() && !slices.ContainsFunc(e.peers, func(p *peerState) bool { return p.status.LastIndex > 0 })
}

func (e *Engine) evaluateLeaving() {
	if e.proposeEnd(); !e.leaveRequested && e.mayLeave() {
		e.leaveRequested = true
		e.Env.Go(e.OnLeave)
	}
}

// Detach stops the engine if the node may leave the quorum, and returns the state from which the next
// engine continues. The caller must then close the links. The journal stays valid until the next engine
// replaces it.
func (e *Engine) Detach() (s engine.Switch, ok bool) {
	s, ok = e.detach()
	if ok {
		e.raftLog.Close()
	}
	return s, ok
}

func (e *Engine) detach() (s engine.Switch, ok bool) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	if !e.running || !e.mayLeave() {
		e.leaveRequested = false
		return s, false
	}
	if e.lead != nil {
		e.owesGrants = slices.ContainsFunc(e.peers, func(p *peerState) bool { return e.alive(p) && !p.mode.InQuorum && p.claimsActive() })
		e.endLeadership()
	}
	if e.raftLog.Loading() { // evaluateLeaving asks again when the tables have the locks.
		e.leaveRequested = false
		e.advance()
		return s, false
	}

	s.Address, s.OwesGrants = e.config.Advertise, e.owesGrants
	formed := e.raftLog.Formed()
	if formed && !e.ended() {
		e.Store.Doubts.ReportLoss("the quorum ended without a majority, which may have had later locks")
	}
	// Apply the uncommitted entries too, because a follower may have missed the news of their commit.
	whole := e.raftLog.Loaded() && (!formed || e.raftLog.ApplyUncommitted() == nil)
	e.halt()
	e.Shards.StartClock()
	e.Ledger.Memory.SetStandbyLimit(0)
	s.GateIndex = e.batcher.Round()
	state := e.raftLog.State()
	s.Generation, s.Moves, s.Position = max(state.Generation, e.view.generation)+1, e.view.moves, state.Origin
	s.HeldOff = e.handoffs.holdOffs.Left(e.config.Advertise, e.Env.Now())
	if s.EndedQuorum = e.raftLog.Identity().Cluster; formed {
		s.Position = oplog.Position{Generation: state.Generation, Index: state.Decisions}
		e.Env.Log().Warn("left the quorum: a partition can give a key two holders again", zap.String("event", "quorum-left"),
			zap.String("replication", e.Env.Options().Replication()), zap.Int("keys", e.Ledger.Keys.Used()))
	}
	if whole && !formed {
		s.Descent = state.Descent
	}
	if !whole {
		s.Position = oplog.Position{}
	}
	s.Position.LogID, s.Position.SyncingGeneration = 0, s.Position.Generation // No replication log continues this copy.
	return s, true
}
