package quorum

import (
	"cmp"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/journal"
)

const (
	// ticksPerTimeout is how often a leader sends Raft heartbeats within the failure timeout.
	ticksPerTimeout = 8
	// maxMessage bounds the entries in one message, unless there is only one. It is small because Raft
	// repeats a probe for each answered heartbeat, and large repeats fill a slow link faster than it drains.
	maxMessage = 512
	// maxInFlight bounds the entries on their way to one follower, and maxApplying those applied at once.
	maxInFlight = 16 << 20
	maxApplying = 1 << 20
)

// Parts are what only this engine needs.
type Parts struct {
	Budget journal.Budget
	// OnLeave runs on its own goroutine when [Engine.Detach] is likely to succeed.
	OnLeave func()
	// OnJoin runs on its own goroutine when the node has become part of a formed cluster.
	OnJoin func(cluster uint64)
}

// Engine is the [engine.Engine] that connects Raft to the rest of the node. It runs once.
type Engine struct {
	engine.Base
	Parts
	batcher raftlog.Batcher
	// roundInFlight saves a session the mutex, because the end of that round starts the next.
	roundInFlight atomic.Bool
	flushPending  atomic.Bool

	// Base.Mu guards the rest.
	// config is the cluster configuration, with the defaults that configure adds.
	config config.Cluster
	// peers are the other nodes of the peers list and of the log, sorted by address.
	peers   []*peerState
	raftLog *raftlog.Log
	// now is the time of the current event.
	now lockcore.Instant
	// inDoubt reports whether this node may have lost locks, and must therefore not found a cluster.
	inDoubt bool
	// running is true from Start until Stop or Detach.
	running, stopping bool

	raft       *raft.RawNode
	raftLogger raftLogger
	soft       raft.SoftState
	term       uint64
	// outgoing messages and committedRound take effect at the end of advance.
	outgoing       []*pb.Message
	committedRound uint64
	// probing reports whether the current event is an answered heartbeat, which makes Raft look for
	// lost appends.
	probing bool
	// departures are the snapshots that this node sends. arrival is nil unless it receives one.
	departures map[engine.Conn]*departure
	arrival    *arrival

	// unsettled reports whether evaluate must run for the current event.
	unsettled         bool
	alarm, roundAlarm env.Alarm
	// lastTick and lastWall are the clock readings from which a pause is measured.
	lastTick, nextRaftTick lockcore.Instant
	lastWall               time.Time

	// lead is nil unless the tables run ahead of the log.
	lead     *leadership
	election election
	handoffs handoffs
	view     view
	// joined is the last cluster that OnJoin was told. hadDoubt reports whether the node was ever in doubt.
	joined   uint64
	hadDoubt bool
	// leaveRequested reports whether OnLeave is pending.
	leaveRequested bool
}

// New returns an engine that needs Restore or Begin, and then Start.
func New(node *engine.Parts, p Parts) *Engine {
	e := &Engine{Parts: p, departures: make(map[engine.Conn]*departure)}
	e.Base.Parts, e.Tick = node, e.tick
	e.raftLogger.env, e.batcher.MaxBatch = node.Env, node.Env.Sizes.Batch
	e.alarm.Func, e.roundAlarm.Func = e.tick, e.Flush
	e.raftLog = raftlog.New(raftlog.Parts{
		Env: node.Env, Shards: node.Shards, Batcher: &e.batcher, Dir: node.Dir, Budget: p.Budget, Mutex: &e.Mu, Listener: logListener{e},
	})
	return e
}

// newRaft starts a Raft node on a log that was restored or reset.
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

// handle runs an event under the mutex, and then everything that follows from it. It reports whether
// the engine is running.
func (e *Engine) handle(event func()) (running bool) {
	e.Mu.Lock()
	defer e.raftLog.Unlock()
	if !e.running {
		return false
	}
	e.observeClocks()
	event()
	e.advance()
	return true
}

// handleChange is like handle for an event that can change a role.
func (e *Engine) handleChange(event func()) (running bool) {
	return e.handle(func() {
		e.unsettled = true
		event()
	})
}

// advance runs Raft until it has nothing more to do. Peers and clients learn the results last, so
// that a heartbeat about a new role precedes the messages of that role.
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
		e.postponeElection()
	}
	if e.lead != nil && (e.soft.RaftState != raft.StateLeader || e.term != e.lead.term) {
		e.endLeadership() // First, because the next entries may be another leader's.
	}
	var voteRequests []*pb.Message
	for _, m := range rd.Messages {
		switch {
		case m.GetType() == pb.MsgVote: // It waits for the write of its term, which follows it in rd.
			voteRequests = append(voteRequests, m)
		case m.GetTo() == raft.LocalAppendThread:
			m.Responses = append(m.Responses, voteRequests...)
			e.raftLog.Append(m)
			if m.GetSnapshot() != nil {
				e.membersChanged()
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

// route delivers the responses that Raft attaches to its local messages.
func (e *Engine) route(responses []*pb.Message) {
	for _, m := range responses {
		if m.GetTo() == e.raftLog.Identity().Node {
			_ = e.raft.Step(m) // It fails only for a node that is no member any more.
		} else {
			e.outgoing = append(e.outgoing, m)
		}
	}
}

// evaluate makes the transitions that the current state calls for.
func (e *Engine) evaluate() {
	e.evaluateDisk()
	e.evaluatePeers()
	if e.evaluateArrival(); e.arrival == nil { // A founding needs the node's own locks.
		e.evaluateCluster()
	}
	e.evaluateLeadership()
	e.evaluateElection()
	e.evaluateHandoff()
	e.evaluateMembers()
	e.evaluateService()
	if e.arrival == nil { // So does the next mode.
		e.evaluateLeaving()
	}
	e.SignalChange()
}

// logListener implements [raftlog.Listener].
type logListener struct{ *Engine }

func (e logListener) Stored(responses []*pb.Message) { e.route(responses) }

func (e logListener) Progressed() {
	e.observeClocks()
	if !e.raftLog.Writable() || e.lead == nil && e.soft.Lead == raft.None || e.view.failing {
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
