package quorum

import (
	"cmp"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/replication/role"
)

const (
	// ticksPerTimeout is how many Raft heartbeats a leader sends within one failure timeout.
	ticksPerTimeout = 8
	// maxMessage limits the bytes of entries in one message, although a single entry may exceed it. It is
	// small because Raft repeats a probe whenever a follower answers a heartbeat, and large probes would
	// fill a slow link faster than it drains.
	maxMessage = 512
	// maxInFlight limits the bytes of entries that one follower has not acknowledged yet. maxApplying
	// limits the bytes of entries that the node applies in one step.
	maxInFlight = 16 << 20
	maxApplying = 1 << 20
)

// Parts are the parts that this engine needs in addition to [engine.Parts].
type Parts struct {
	Budget journal.Budget
	// OnLeave is called on a new goroutine when the node may leave the quorum. It should call
	// [Engine.Detach].
	OnLeave func()
	// Merge adds another node's holders to the tables before a founding, and reports the conflicts.
	Merge func(copies.Merge)
}

// Engine is the [engine.Engine] that connects Raft to the rest of the node. It cannot be started again
// after it has stopped.
type Engine struct {
	engine.Base
	Parts
	batcher raftlog.Batcher
	// roundInFlight reports whether a round is proposed but not committed. Sessions then skip the mutex,
	// because the engine starts the next round by itself when that one commits.
	roundInFlight atomic.Bool
	flushPending  atomic.Bool

	// Base.Mu guards all fields below.

	// config is the cluster configuration, with the defaults that configure adds.
	config config.Cluster
	// peers are the other nodes of the peers list and of the log, sorted by address.
	peers   []*peerState
	raftLog *raftlog.Log
	// now is the time of the current event.
	now lockcore.Instant
	// waitsInDoubt reports whether this node may have lost locks, and must therefore not found a cluster.
	waitsInDoubt bool
	// bar keeps the Raft ID barred from voting. It may be nil.
	bar    *store.Bar
	barred uint64
	// returns is the value of [store.Store.Returns] at which the log last began to rewrite its files. rewrites
	// reports whether that is still under way.
	returns  uint64
	rewrites bool
	// running is true from Start until Stop or Detach.
	running, stopping bool

	raft       *raft.RawNode
	raftLogger raftLogger
	soft       raft.SoftState
	term       uint64
	// outgoing has the Raft messages to send, and committedRound is the last round whose replies may be
	// sent. advance acts on both as its last step.
	outgoing       []*pb.Message
	committedRound uint64
	// probing reports whether the current event is a follower's answer to a Raft heartbeat. Raft may then
	// send an empty append to detect lost entries, and the engine must not drop that one.
	probing bool
	// departures are the snapshots being sent. arrival is the snapshot being received, or nil.
	departures map[peer.Conn]*departure
	arrival    *arrival

	// unsettled reports whether the current event may have changed a role, so that evaluate must run.
	unsettled         bool
	alarm, roundAlarm env.Alarm
	// lastTick is the reading from which observeClocks measures a pause.
	lastTick     role.Pulse
	nextRaftTick lockcore.Instant
	// lastTimeout is the failure timeout at the last event.
	lastTimeout time.Duration
	log         role.Logger

	// lead is nil unless this node is the leader and has let its tables run ahead of the log.
	lead     *leadership
	election election
	handoffs handoffs
	view     view
	// joined is the last cluster that the manifest has recorded. hadDoubt reports whether this engine has
	// ever seen the node in doubt about its locks.
	joined   uint64
	hadDoubt bool
	// leaveRequested reports whether OnLeave was called, and Detach has not declined since.
	leaveRequested bool
	// owesGrants is [engine.Switch.OwesGrants], from when Detach ended the leadership.
	owesGrants bool
}

// New returns an engine. Call Restore or Begin, and then Start.
func New(node *engine.Parts, p Parts) *Engine {
	e := &Engine{Parts: p, departures: make(map[peer.Conn]*departure)}
	e.Base.Parts, e.Tick = node, e.tick
	e.log = func(o role.Output) { e.logIn(e.view.generation)(o) }
	e.raftLogger.env, e.batcher.MaxBatch = node.Env, node.Env.Sizes.Batch
	e.alarm.Func, e.roundAlarm.Func = e.tick, e.Flush
	e.raftLog = raftlog.New(raftlog.Parts{
		Env: node.Env, Shards: node.Shards, Batcher: &e.batcher, Dir: node.Dir, Budget: p.Budget, Mutex: &e.Mu, Listener: logListener{e},
		BeforeRewrite: node.Store.WatchManifest,
	})
	return e
}

// logIn returns a logger whose lines name the given generation.
func (e *Engine) logIn(generation uint64) role.Logger {
	return func(o role.Output) {
		o.Generation = generation
		e.LogRoleLine(&o, e.config.Advertise)
	}
}

// newRaft creates the Raft node after the log was restored or reset, and links to the log's members.
func (e *Engine) newRaft() {
	e.outgoing, e.election = nil, election{}
	e.restartRaft()
	e.configureTransport()
}

// restartRaft replaces the Raft node by a follower with the same log, term and vote.
func (e *Engine) restartRaft() {
	e.raft, _ = raft.NewRawNode(&raft.Config{ // It returns no errors.
		ID: e.raftLog.Identity().Node, Storage: e.raftLog.Storage(), Applied: e.raftLog.State().Index,
		ElectionTick: ticksPerTimeout, HeartbeatTick: 1, CheckQuorum: true, PreVote: true,
		MaxSizePerMsg: maxMessage, MaxInflightMsgs: 1024, MaxInflightBytes: uint64(cmp.Or(e.Env.Sizes.InFlight, maxInFlight)),
		MaxCommittedSizePerReady: maxApplying,
		AsyncStorageWrites:       true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: &e.raftLogger,
	})
	e.soft, e.term, e.unsettled = raft.SoftState{}, e.raft.BasicStatus().GetTerm(), true
}

// handle runs event under the mutex, and then calls advance to process its consequences. If the engine is
// not running, handle does neither and returns false.
func (e *Engine) handle(event func()) (running bool) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	if !e.running {
		return false
	}
	e.observeClocks()
	event()
	e.advance()
	return true
}

// handleChange is like handle, but also runs evaluate. Use it for an event that can change a role.
func (e *Engine) handleChange(event func()) (running bool) {
	return e.handle(func() {
		e.unsettled = true
		event()
	})
}

// advance runs Raft until it has no more work. It sends heartbeats, Raft messages and replies only at the
// end and in that order, so that a peer learns of a new role before it gets that role's messages.
func (e *Engine) advance() {
	evaluated := false
	for {
		e.raftLog.Flush()
		if e.raft.HasReady() {
			e.handleReady(e.raft.Ready())
			continue
		}
		if e.unsettled {
			e.unsettled, evaluated = false, true
			e.evaluate()
			continue
		}
		if !e.proposeRound() {
			break
		}
	}
	if evaluated {
		e.sendHeartbeats()
		e.Env.SetAlarm(&e.alarm, max(e.due().Until(e.now), time.Millisecond))
	}
	e.sendOutgoing()
	if e.committedRound > e.State.Gate.Acked() {
		e.State.Gate.Advance(e.committedRound)
		e.SignalChange()
	}
}

func (e *Engine) handleReady(rd raft.Ready) {
	if rd.SoftState != nil {
		e.soft, e.unsettled = *rd.SoftState, true
	}
	if rd.HardState != nil && rd.GetTerm() != e.term {
		e.term, e.unsettled = rd.GetTerm(), true
		e.election.terms++
		e.election.running, e.election.began = true, e.now
	}
	if e.lead != nil && (e.soft.RaftState != raft.StateLeader || e.term != e.lead.term) {
		e.endLeadership() // This comes first, because the entries in rd may be another leader's.
	}
	var voteRequests []*pb.Message
	for _, m := range rd.Messages {
		switch {
		case m.GetType() == pb.MsgVote: // Hold it until its term is synced. That write comes later in rd.
			voteRequests = append(voteRequests, m)
		case m.GetTo() == raft.LocalAppendThread:
			m.Responses = append(m.Responses, voteRequests...)
			if m.GetSnapshot() != nil {
				e.installSnapshot(m)
			} else {
				e.raftLog.Append(m)
			}
		case m.GetTo() == raft.LocalApplyThread:
			e.apply(m.GetEntries())
			e.route(m.GetResponses())
		default:
			e.outgoing = append(e.outgoing, m)
		}
	}
}

func (e *Engine) apply(entries []*pb.Entry) {
	for _, entry := range entries {
		wasBatch, change := e.raftLog.Apply(entry)
		switch {
		case change != nil:
			e.raft.ApplyConfChange(change)
			e.membersChanged()
		case wasBatch && e.lead != nil:
			e.batchCommitted()
		}
	}
	if e.lead == nil && e.soft.RaftState == raft.StateLeader || e.raftLog.Err() != nil {
		e.unsettled = true
	}
}

// route delivers the responses to Raft's storage messages, either back to Raft or to a peer.
func (e *Engine) route(responses []*pb.Message) {
	for _, m := range responses {
		if m.GetTo() == e.raftLog.Identity().Node {
			_ = e.raft.Step(m) // It fails only for a node that is no longer a member.
		} else {
			e.outgoing = append(e.outgoing, m)
		}
	}
}

// evaluate checks each part of the engine's state, and makes the transitions that are due.
func (e *Engine) evaluate() {
	e.evaluateDisk()
	e.evaluateReachability()
	e.evaluatePeers()
	e.evaluateArrival()
	if !e.raftLog.Loading() { // A founding needs the node's own locks in the tables.
		e.evaluateCluster()
	}
	e.evaluateLeadership()
	e.evaluateElection()
	e.evaluateHandoff()
	e.evaluateMembers()
	e.evaluateService()
	if !e.raftLog.Loading() { // The next replication mode needs them too.
		e.evaluateLeaving()
	}
	e.SignalChange()
}

// logListener implements [raftlog.Listener].
type logListener struct{ *Engine }

func (e logListener) Stored(responses []*pb.Message) { e.route(responses) }

// Offer asks any link, because all are in one event loop.
func (e logListener) Offer(write func(), expected time.Duration) (taken bool) {
	for _, p := range e.peers {
		if p.link != nil {
			return p.link.Offer(write, expected)
		}
	}
	return false
}

func (e logListener) Progressed() {
	e.observeClocks()
	leaderless := e.lead == nil && (e.soft.Lead == raft.None || e.soft.RaftState == raft.StateLeader)
	if !e.raftLog.Writable() || leaderless || e.ended() || e.view.failing || e.isRewriting() {
		e.unsettled = true
	}
	e.advance()
}

func (e logListener) Slowest() uint64 {
	slowest := e.raftLog.State().Index
	if e.soft.RaftState == raft.StateLeader {
		e.eachProgress(func(_ uint64, match uint64, _ bool) { slowest = min(slowest, match) })
	}
	return slowest
}
