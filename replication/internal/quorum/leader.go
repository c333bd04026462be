package quorum

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// timeStep is how often an idle leader commits its time while there are locks. A new leader goes on
// from the last committed instant, so a failover can lengthen a lease by this much more.
const timeStep = time.Second

// leadership is the time in which this node's tables run ahead of the log.
type leadership struct {
	term uint64
	// serving reports whether the first round is committed, and with it the generation.
	serving bool
	round   round
	// expected estimates the number of concurrent requests. The next round waits for them until
	// delayedUntil, which is 0 unless it does.
	expected     int
	delayedUntil lockcore.Instant
	// lastRoundAt is when the last round began.
	lastRoundAt lockcore.Instant
	// appliedAtTick and appliedAtLastTick are the applied index at the last two ticks. A follower is
	// in sync if it has the earlier one.
	appliedAtTick, appliedAtLastTick uint64
	// changingMembers reports whether a change of members is on its way through the log.
	changingMembers bool
}

func (e *Engine) evaluateLeadership() {
	switch {
	case e.soft.RaftState != raft.StateLeader:
	case e.diskFailing() || !e.reachesMajority(e.voters()):
		e.resign()
	case e.lead != nil && !e.raftLog.Writable():
		e.endLeadership() // The rewrite needs tables that follow.
	case e.lead == nil && e.raftLog.CanLead() && e.raftLog.State().Term == e.term:
		e.beginLeadership()
	}
}

// beginLeadership runs once the new leader has applied the whole log. Its first round continues the
// time, takes a generation, and gives the holders time to renew.
func (e *Engine) beginLeadership() {
	state, tokens := e.raftLog.State(), &e.Shards.Tokens
	e.setService(service.Status{Mode: service.Frozen})
	e.lead = &leadership{term: e.term, appliedAtTick: state.Index, appliedAtLastTick: state.Index}
	e.raftLog.Lead()
	e.Clients.ExpectOldTokens()
	tokens.Start(max(state.Generation, tokens.Generation())+1, e.priority(e.config.Advertise), e.Env.Wall(), 0)
	e.Shards.Promote()
	e.Shards.ProlongLeases()
	e.batcher.RequestRound()
	for _, p := range e.peers {
		p.syncedSince = 0
	}
}

// endLeadership turns the tables into a copy of the log again. Their clients cannot be told whether a
// waiting reply is true, so they are disconnected, and resend their requests.
func (e *Engine) endLeadership() {
	e.setService(service.Status{Mode: service.Frozen})
	e.Shards.Suspend()
	e.State.Gate.Advance(e.committedRound)
	e.Clients.DropDelayed()
	e.DemoteTables()
	if e.lead.serving && e.handoffs.current == nil && !e.leaveRequested {
		e.Env.Log().Warn("stepping down: this node no longer leads a majority", zap.String("event", "quorum-stepped-down"), zap.Uint64("term", e.term))
	}
	e.lead, e.unsettled = nil, true
	e.roundInFlight.Store(false)
	e.raftLog.Follow()
}

// resign makes this node a follower. The library has no call for that, but a Raft node may restart
// from its log at any time.
func (e *Engine) resign() {
	if e.lead != nil {
		e.endLeadership()
	}
	e.restartRaft()
}

// tickLeader sends Raft's heartbeats, and commits the time.
func (e *Engine) tickLeader() {
	if e.soft.RaftState != raft.StateLeader {
		return
	}
	e.raft.Tick()
	l := e.lead
	if l == nil {
		return
	}
	l.appliedAtLastTick, l.appliedAtTick = l.appliedAtTick, e.raftLog.State().Index
	if e.State.Mode() == service.Deciding && e.Shards.Items() > 0 && e.now.Since(l.lastRoundAt) >= timeStep {
		e.batcher.RequestRound()
	}
}

// eachProgress visits the leader's record of each member. streaming reports whether the member gets
// new entries without being asked where its log ends.
func (e *Engine) eachProgress(visit func(node, match uint64, streaming bool)) {
	e.raft.WithProgress(func(node uint64, _ raft.ProgressType, p tracker.Progress) {
		visit(node, p.Match, p.State == tracker.StateReplicate)
	})
}

// inSync reports whether a peer has this leader's entries, except for the latest ones.
func (e *Engine) inSync(p *peerState) (synced bool) {
	if e.lead != nil && e.present(p) && !p.status.Failing {
		e.eachProgress(func(node, match uint64, streaming bool) {
			synced = synced || node == p.status.Node && streaming && match >= e.lead.appliedAtLastTick
		})
	}
	return synced
}
