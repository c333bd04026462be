package quorum

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// timeStep is how often an idle leader commits an empty batch to advance the log time, while there are
// locks. A new leader continues from the log time, so a failover can lengthen a lease by up to timeStep in
// addition to the outage.
const timeStep = time.Second

// leadership is the state of a leader whose tables run ahead of the log. Each such period has a new one.
type leadership struct {
	term uint64
	// serving reports whether the first round is committed. That round makes the new generation durable,
	// so the node may decide requests from then on.
	serving bool
	round   round
	// expected estimates the number of concurrent requests. delayedUntil is how long the next round waits
	// for them, or 0 if it is not waiting.
	expected     int
	delayedUntil lockcore.Instant
	// lastRoundAt is when the last round began, and roundTime is how long the last committed one took.
	lastRoundAt lockcore.Instant
	roundTime   time.Duration
	// appliedAtTick and appliedAtLastTick are the applied index at the latest Raft tick and at the one
	// before it. A follower is in sync if it has the entries up to appliedAtLastTick.
	appliedAtTick, appliedAtLastTick uint64
	// changingMembers reports whether a change of members is proposed but not applied yet.
	changingMembers bool
}

func (e *Engine) evaluateLeadership() {
	switch {
	case e.soft.RaftState != raft.StateLeader:
	case e.diskFailing() || !e.reachesMajority(e.voters()):
		e.resign()
	case e.lead != nil && !e.raftLog.Writable():
		e.endLeadership() // The log rewrites its journal only while the tables do not lead.
	case e.lead == nil && e.raftLog.CanLead() && e.raftLog.State().Term == e.term && !e.ended():
		e.beginLeadership()
	}
}

// beginLeadership lets the tables decide, once the elected leader has applied its whole log. It restarts
// the log time, begins a new generation, and prolongs all leases so that the holders can renew them. The
// first round replicates these changes.
func (e *Engine) beginLeadership() {
	state, tokens := e.raftLog.State(), &e.Shards.Tokens
	e.setService(service.Status{Mode: service.Frozen})
	e.lead = &leadership{term: e.term, appliedAtTick: state.Index, appliedAtLastTick: state.Index}
	e.raftLog.Lead()
	e.Clients.ExpectOldTokens()

	// The log alone is not enough, because all nodes may have been restored from a backup.
	wall := e.Env.Wall()
	generation := max(state.Generation+1, tokens.Generation()+1, oplog.ClockGeneration(wall))
	tokens.Start(generation, e.priority(e.config.Advertise), wall, 0)

	e.Shards.Promote()
	e.Shards.ProlongLeases()
	e.batcher.RequestRound()
	for _, p := range e.peers {
		p.SetSynced(e.now, false)
	}
}

// endLeadership makes the tables follow the log again. It disconnects the clients whose replies wait for a
// round, because this node cannot know whether that round will commit. Those clients resend their
// requests.
func (e *Engine) endLeadership() {
	e.setService(service.Status{Mode: service.Frozen})
	e.Shards.Suspend()
	e.State.Gate.Advance(e.committedRound)
	e.Clients.DropDelayed()
	e.DemoteTables()
	if e.lead.serving && e.handoffs.current == nil && !e.leaveRequested && !e.rewrites {
		e.Env.Log().Warn("stepping down: this node no longer leads a majority", zap.String("event", "quorum-stepped-down"), zap.Uint64("term", e.term))
	}
	e.lead, e.unsettled = nil, true
	e.roundInFlight.Store(false)
	e.raftLog.Follow()
}

// resign makes this node a follower by restarting its Raft node from the log. The library has no call to
// step down, but a restart is safe at any time.
func (e *Engine) resign() {
	if e.lead != nil {
		e.endLeadership()
	}
	e.restartRaft()
}

// tickLeader lets Raft send its heartbeats. On an idle leader it also requests a round every timeStep.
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

// eachProgress calls visit with the leader's view of each member. match is the last entry that the member
// has stored. streaming reports whether Raft sends it new entries at once, instead of probing for the end
// of its log or sending a snapshot.
func (e *Engine) eachProgress(visit func(node, match uint64, streaming bool)) {
	e.raft.WithProgress(func(node uint64, _ raft.ProgressType, p tracker.Progress) {
		visit(node, p.Match, p.State == tracker.StateReplicate)
	})
}

// inSync reports whether a peer has stored all of this leader's entries, apart from those of the last one
// or two Raft ticks.
func (e *Engine) inSync(p *peerState) (synced bool) {
	if e.lead != nil && e.present(p) && !p.status.Failing {
		e.eachProgress(func(node, match uint64, streaming bool) {
			synced = synced || node == p.status.Node && streaming && match >= e.lead.appliedAtLastTick
		})
	}
	return synced
}
