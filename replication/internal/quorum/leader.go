package quorum

import (
	"cmp"
	"context"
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

// Above smallRound concurrent requests, a round waits up to roundDelay for most of them. Its messages
// and syncs cost more than a hundred decisions.
const (
	smallRound = 128
	roundDelay = time.Millisecond
)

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

// round is the round in flight.
type round struct {
	number   uint64
	requests int
	// uncommitted counts its batches that are not applied yet. It is 0 between two rounds.
	uncommitted int
	// doubted reports whether the process was paused meanwhile. The followers' answers may then be
	// older than their votes for a successor.
	doubted bool
}

// Record implements [shards.Recorder]. The index is the round that the replies must wait for.
func (e *Engine) Record(effects []lockcore.Effect, batched bool) (index uint64, added bool) {
	round, waits := e.batcher.Record(effects)
	if waits && !batched && !e.roundInFlight.Load() && e.flushPending.CompareAndSwap(false, true) {
		e.Env.Go(func() {
			e.flushPending.Store(false)
			e.Flush()
		})
	}
	return round, waits
}

// Flush starts a round for the recorded decisions, unless one is in flight. Sessions call it outside
// of any shard.
func (e *Engine) Flush() {
	if !e.roundInFlight.Load() {
		e.handle(func() {})
	}
}

// proposeRound reports whether it has begun a round.
func (e *Engine) proposeRound() bool {
	l := e.lead
	if l == nil || l.round.uncommitted > 0 || e.handoffs.transferring() || !e.batcher.Due() || e.delaysRound() {
		return false
	}
	e.roundInFlight.Store(true)
	l.round, l.lastRoundAt, l.delayedUntil = round{requests: e.batcher.Requests()}, e.now, 0
	var err error
	l.round.number = e.batcher.Take(func() (lockcore.Instant, uint64) {
		return e.Shards.Time(e.Env.Now()), e.Shards.Tokens.Generation()
	}, func(batch []byte) {
		if l.round.uncommitted++; err == nil {
			err = e.raft.Propose(batch)
		}
	})
	if err != nil {
		e.resign()
	}
	return true
}

// delaysRound reports whether the round should wait for more requests.
func (e *Engine) delaysRound() bool {
	l := e.lead
	if l.expected <= cmp.Or(e.Env.Sizes.Round, smallRound) || e.batcher.Requests() >= l.expected/4*3 {
		return false
	}
	if l.delayedUntil == 0 {
		l.delayedUntil = e.now.Add(roundDelay)
		e.Env.SetAlarm(&e.roundAlarm, roundDelay)
	}
	return e.now < l.delayedUntil
}

// batchCommitted counts one of this leader's batches.
func (e *Engine) batchCommitted() {
	l := e.lead
	if l.round.uncommitted--; l.round.uncommitted > 0 {
		return
	}
	e.roundInFlight.Store(false)
	l.expected = l.round.requests + e.batcher.Requests()
	e.unsettled = e.unsettled || e.State.Mode() != service.Deciding || e.stopping
	if l.round.doubted {
		e.batcher.RequestRound()
		return
	}
	e.committedRound, l.serving = l.round.number, true
}

// drained reports whether all decisions of the leader are committed and answered.
func (e *Engine) drained() bool { return e.lead.round.uncommitted == 0 && !e.batcher.Due() }

// AwaitCommit reports whether the decisions so far were committed within twice the failure timeout.
func (e *Engine) AwaitCommit() (committed bool) {
	var l *leadership
	var round uint64
	e.handle(func() {
		if l = e.lead; l != nil {
			round = e.batcher.RequestRound()
		}
	})
	e.Mu.Lock()
	defer e.Mu.Unlock()
	e.WaitWhile(context.Background(), 2*e.timeout(), func() bool {
		committed = l != nil && e.lead == l && e.committedRound >= round
		return e.running && l != nil && e.lead == l && !committed
	})
	return committed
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
