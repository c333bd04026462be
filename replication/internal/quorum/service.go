package quorum

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/role"
)

// view is this node's role and history, as it reports them to clients, peers and operators.
type view struct {
	role role.Role
	// active is the address of the active node, or empty.
	active string
	// generation is the greatest generation that this node has led or followed.
	generation uint64
	// since is the time of the last promotion, demotion or start.
	since time.Time
	// lastContact is when this node last knew an active node. leaderlessSince is the same moment on the
	// monotonic clock, or the engine's start if it has known none.
	lastContact     time.Time
	leaderlessSince lockcore.Instant
	// predecessor is the active node that this node followed last. It is nil once this node is active.
	predecessor *peerState
	// handedAt is when the predecessor last announced that it was handing off, or 0.
	handedAt lockcore.Instant
	moves    engine.RoleTransitions
	// outage is the last reason that was logged for the lack of an active node.
	outage string
	// caughtUpAt is when this node last had every entry that the leader had announced, or 0.
	caughtUpAt lockcore.Instant

	// endedQuorum is the ID of the last quorum whose end this node has heard of, or that it has left.
	endedQuorum uint64
	// endProposedBy is the leadership that has proposed to end the current quorum, or nil.
	endProposedBy *leadership
	// endAlarm wakes a leader that waits for the members before it proposes the end.
	endAlarm env.Alarm

	// unreachable reports whether this node has failed its self-check.
	unreachable bool

	announced     announced
	failing       bool
	nextHeartbeat lockcore.Instant
}

// activePeer returns the active peer to which this node redirects its clients, or nil. Once this node's
// cluster is formed, that peer must belong to it and must not have an older term.
func (e *Engine) activePeer() (active *peerState) {
	for _, p := range e.peers {
		if !e.alive(p) || !p.claimsActive() || e.raftLog.Formed() && (p.status.Cluster != e.raftLog.Identity().Cluster || p.status.Term < e.term) {
			continue
		}
		if active == nil || p.Heartbeat().Generation > active.Heartbeat().Generation {
			active = p
		}
	}
	return active
}

// evaluateReachability takes over a changed result of the self-check.
func (e *Engine) evaluateReachability() {
	if reachable := e.SelfCheck.Reachable(); reachable == e.view.unreachable {
		e.view.unreachable = !reachable
		e.log.Reachability(e.config.Advertise, reachable)
	}
}

// evaluateService updates the node's role, and sets whether sessions decide, buffer or redirect requests.
func (e *Engine) evaluateService() {
	v, before := &e.view, e.view
	if e.lead != nil {
		e.serveAsLeader()
	} else {
		e.serveAsFollower()
	}
	if generation := e.raftLog.State().Generation; e.raftLog.Formed() {
		v.generation = max(v.generation, generation)
	}
	if v.generation != before.generation {
		// Store a bound for the generation, so that tokens keep growing if the node later runs another
		// mode or an earlier release.
		generation := v.generation
		e.Shards.Tokens.Observe(lockcore.Token(generation, 0, 0))
		e.Env.Go(func() { e.Store.Follow(generation + 1) })
	}
	if v.active != "" {
		v.lastContact, v.leaderlessSince = e.Env.Wall(), e.now
	}
	if (v.active == e.config.Advertise) != (before.active == e.config.Advertise) {
		v.since = e.Env.Wall()
	}
	if v.role != before.role || v.active != before.active {
		e.Hub.Publish(events.Event{Kind: events.RoleChanged, Role: v.role, Active: v.active, Generation: v.generation})
	}
	e.evaluateReadiness()
	e.logOutage()
}

func (e *Engine) serveAsLeader() {
	v := &e.view
	switch {
	case !e.lead.serving:
		v.role, v.active = role.Candidate, ""
		return
	case e.handoffs.current != nil:
		v.role = role.HandingOff
	default:
		v.role = role.Active
	}
	frozen := e.handoffs.current != nil || e.ending() || e.isRewriting()
	if frozen && e.setService(service.Status{Mode: service.Frozen}) {
		e.Shards.Suspend()
	}
	if !frozen && e.setService(service.Status{Mode: service.Deciding}) {
		e.Shards.Resume()
	}
	if v.active != e.config.Advertise {
		e.becomeActive()
	}
}

func (e *Engine) becomeActive() {
	v := &e.view
	if v.handedAt != 0 {
		v.moves.Takeovers.Add(e.now.Since(v.handedAt))
	} else if v.predecessor != nil {
		v.moves.Failovers.Add(e.now.Since(v.predecessor.SilentSince()))
	}
	v.active, v.predecessor, v.handedAt = e.config.Advertise, nil, 0
	generation := e.Shards.Tokens.Generation()
	e.Clients.AnnounceActive(v.active, generation)
	e.logIn(generation).BecameActive(v.active)
	e.LogServing(generation)
}

func (e *Engine) serveAsFollower() {
	v, p := &e.view, e.activePeer()
	v.role, v.active = role.Standby, ""
	switch {
	case p != nil:
		e.follow(p)
		return
	case e.handoffs.current != nil:
		v.role = role.Fenced
	case e.soft.RaftState != raft.StateFollower:
		v.role = role.Candidate
	case !e.raftLog.Formed():
		v.role = role.Starting
	}
	// A handoff takes only milliseconds, so Frozen makes even a try request wait for it.
	if v.role == role.Fenced || v.handedAt != 0 && e.now.Since(v.handedAt) < e.timeout() && e.soft.RaftState != raft.StateFollower {
		e.setService(service.Status{Mode: service.Frozen})
	} else {
		e.setService(service.Status{Mode: service.Buffering})
	}
}

func (e *Engine) follow(p *peerState) {
	v, generation := &e.view, p.Heartbeat().Generation
	v.active, v.predecessor = p.addr, p
	v.handedAt = 0
	if p.Heartbeat().Role == role.HandingOff {
		v.handedAt = e.now
	}
	if p.mode.InQuorum {
		v.generation = max(v.generation, generation)
	}
	if e.setService(service.Status{Mode: service.Redirecting, Active: p.addr, Generation: generation}) {
		e.Clients.AnnounceActive(p.addr, generation)
		e.logIn(generation).Following(p.addr)
	}
}

// setService sets how sessions treat requests, and reports whether that is a change. After a change, the
// sessions retry their buffered requests.
func (e *Engine) setService(status service.Status) (changed bool) {
	if changed = e.State.Status() != status; changed {
		e.State.Set(status)
		e.Env.Go(e.Clients.RetryBuffered)
	}
	return changed
}

// logOutage logs why no node is active, once the outage has lasted for the failure timeout. It logs a
// contradictory configuration at once, and it logs the end of an outage.
func (e *Engine) logOutage() {
	v := &e.view
	if v.active != "" && v.outage != "" {
		v.outage = ""
		e.Env.Log().Info("the quorum has a majority", zap.String("event", "quorum-reached"))
	}
	if v.active != "" || e.stopping || e.now.Since(v.leaderlessSince) < e.timeout() && e.contradiction() == "" {
		return
	}
	why := e.whyNoMajority()
	if why == "" || why == v.outage {
		return
	}
	if v.outage = why; e.raftLog.Formed() {
		e.Env.Log().Error("the quorum has no majority: this node grants no locks", zap.String("event", "quorum-lost"), zap.String("detail", why))
	} else {
		e.Env.Log().Warn("the quorum is not formed yet: this node grants no locks", zap.String("event", "quorum-waiting"), zap.String("detail", why))
	}
}

// evaluateReadiness updates the answer to a readiness probe. A standby is ready if it is an up-to-date
// voter, so that another node can be stopped safely.
func (e *Engine) evaluateReadiness() {
	e.State.SetStalled(e.diskFailing())
	active, self := e.peerAt(e.view.active), e.member(e.raftLog.Identity().Node)
	switch {
	case active != nil && !active.mode.InQuorum:
		// The active node has not switched to a quorum yet. This node counts as ready, because a rolling
		// restart waits for it before it switches the next node.
		e.State.SetInSync(true)
	case active == nil || self == nil || !self.Voter || !e.raftLog.Formed() || !e.raftLog.Loaded() || e.diskFailing():
		e.view.caughtUpAt = 0
		e.State.SetInSync(false)
	default:
		if e.compareLogs(active) <= 0 {
			e.view.caughtUpAt = e.now
		}
		// Allow a lag of one failure timeout, because under load the newest entries are always in transit.
		e.State.SetInSync(e.view.caughtUpAt != 0 && e.now.Since(e.view.caughtUpAt) < e.timeout())
	}
}
