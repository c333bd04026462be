package replication

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/deadlock"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/history"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/relay"
	"github.com/caddylock/caddylock/replication/internal/selfcheck"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

// Node is one lock server. It is started once and shut down once. Requests wait until it starts,
// and are refused after it stops. All methods may be called concurrently.
type Node struct {
	env        *env.Env
	state      *service.State
	ledger     *quota.Ledger
	shards     *shards.Set
	hub        *events.Hub
	trail      *audit.Trail
	denials    *audit.Denials
	history    *history.History
	copier     *history.Copier
	reconciler *reconcile.Reconciler
	store      *store.Store
	sessions   *session.Server
	relaysOut  relay.Dialer
	relaysIn   relay.Server
	deadlocks  *deadlock.Watch

	// current is the engine that runs. priority lasts as long as the node, and each quorum gets a new
	// engine with the same parts.
	current  atomic.Pointer[engine.Engine]
	priority *priority.Controller
	parts    *engine.Parts

	journalBudget journal.Budget
	incidents     incidentSamples
	// turnedAwayEarly is Settings.TurnedAway, and admittedLate is Settings.AdmittedLate.
	turnedAwayEarly, admittedLate atomic.Pointer[func() uint64]
	// listensAt is Settings.Listens, or its default.
	listensAt atomic.Pointer[func(context.Context, string) bool]
	// answerer is Settings.Answer.
	answerer atomic.Pointer[Answerer]

	// servingSince is the instant at which the node last began to decide.
	servingSince atomic.Int64
	// started reports whether Start has restored the saved state.
	started atomic.Bool
	// loading reports whether it does so in the background.
	loading atomic.Bool
	// hadDoor reports whether other programs could ever reach the node. It changes under lifecycleMu.
	hadDoor atomic.Bool

	// lifecycleMu is held during a start, a reload, a change of engine and a stop.
	lifecycleMu   sync.Mutex
	phase         phase
	clusterConfig Cluster
}

// NewNode returns a node that has not started. It holds no resources yet.
func NewNode() *Node {
	return NewNodeIn(World{Runtime: env.Real(), NewTransport: engine.NetworkTransport})
}

// NewNodeIn is NewNode for the simulator.
func NewNodeIn(w World) *Node {
	e, log := env.New(w.Runtime), &oplog.Log{Tail: w.LogTail}
	e.Sizes = w.Sizes
	n := &Node{env: e, state: service.NewState(), ledger: new(quota.Ledger), hub: events.NewHub(e), trail: audit.NewTrail(e)}
	n.ledger.Configure(e.Options())
	n.denials = audit.NewDenials(n.trail)
	n.shards = shards.New(e, n.state, n.ledger)
	n.history = history.New(e, n.shards, n.ledger)
	n.copier = history.NewCopier(n.history, n.Ask)
	n.reconciler = reconcile.New(e, n.shards, n.trail, n.hub)
	n.deadlocks = &deadlock.Watch{Env: e, Shards: n.shards, Found: n.history.NoteDeadlock}
	n.store = store.New(e, n.shards, log)
	n.sessions = session.NewServer(session.Parts{
		Env: e, State: n.state, Ledger: n.ledger, Shards: n.shards, Trail: n.trail, Denials: n.denials,
		Journal: n.store.Journal, Flush: func() { n.engine().Flush() }, NoteOutcome: n.history.NoteOutcome,
		ClientsReturned: func() { n.priority.LookForRivals() },
		DoubtWait:       func() time.Duration { return n.priority.DoubtWait() },
		SendHeartbeats:  func() { n.engine().SendHeartbeats() },
	})
	n.parts = &engine.Parts{
		Env: e, State: n.state, Ledger: n.ledger, Shards: n.shards, Hub: n.hub, Store: n.store, Clients: n.sessions,
		Agreement: engine.NewAgreement(e), SelfCheck: selfcheck.New(e, n.arrivals),
		NewTransport: w.NewTransport, ServeRelay: n.relaysIn.Serve,
	}
	n.relaysIn.State, n.relaysIn.ServeClient = n.state, n.serveRelayed
	n.relaysIn.Answer = n.answer
	n.shards.OnDemote = n.history.NoteDemotion
	n.shards.OnUndo = n.history.NoteUndone
	n.trail.OnFull = n.history.NoteAuditFull
	n.state.OnLapse = n.history.NotePause
	n.state.OnSet = func(status service.Status) {
		if status.Mode == service.Deciding {
			n.servingSince.Store(int64(e.Now()))
		}
		n.history.NoteStatus(status)
		n.relaysOut.Follow(status)
	}
	n.priority = priority.New(n.parts, priority.Parts{
		Sender:     logship.NewSender(e, log, n.shards, &n.ledger.Memory, &n.state.Gate),
		Receiver:   logship.NewReceiver(e, log, n.shards, &n.ledger.Memory),
		Reconciler: n.reconciler, OnEnterQuorum: n.enterQuorum, Listens: n.listens,
	})
	n.setEngine(n.priority)
	n.state.RecheckClock = func() { n.engine().RecheckClock() }
	n.store.Doubts.OnBegin = n.history.NoteDoubt
	n.store.Journal.OnChange = n.state.RecheckClock
	n.journalBudget.SmallState = w.SmallJournal
	n.shards.Observers = append([]shards.Observer{(*observers)(n)}, w.Observers...)
	n.shards.Tokens.OnNearlyFull = n.store.RequestBound
	return n
}

// Serve serves a connection from a client or a peer until it ends. The caller closes it afterwards.
// If the connection has a method CloseWrite() error, Serve uses it so that the last replies arrive.
// The connection may also implement [Certified], [Verified] and [Gated]. Leave TCP keepalive on, as
// [net.Listen] does, because nothing else finds a vanished waiter that never pinged.
//
// Serve returns only errors that it has not logged, such as [ErrTooManyConnections] and
// [ErrStopped]. A closed or broken connection is not an error.
func (n *Node) Serve(conn net.Conn) error {
	fromPeer, err := n.sessions.Serve(conn)
	if fromPeer != nil && n.loading.Load() {
		peer.Postpone(conn, fromPeer)
		return nil
	}
	if fromPeer != nil {
		return n.engine().AcceptPeer(conn, fromPeer)
	}
	return err
}

func (n *Node) arrivals() selfcheck.Arrivals {
	return selfcheck.Arrivals{
		TurnedAway:   n.sessions.Conns.TurnedAway() + readCounter(&n.turnedAwayEarly),
		AdmittedLate: readCounter(&n.admittedLate),
	}
}

// readCounter reads a counter of the Settings, which may be nil.
func readCounter(setting *atomic.Pointer[func() uint64]) uint64 {
	if count := *setting.Load(); count != nil {
		return count()
	}
	return 0
}

// listens is [priority.Parts.Listens].
func (n *Node) listens(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, n.env.Options().FailureTimeout)
	defer cancel()
	return (*n.listensAt.Load())(ctx, addr)
}

// canDial returns the default of Settings.Listens.
func canDial(cfg Cluster) func(context.Context, string) bool {
	dial := cfg.Dial
	if dial == nil {
		dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	return func(ctx context.Context, addr string) bool {
		conn, err := dial(ctx, addr)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}
}

// observers passes the shards' decisions to the parts that follow them.
type observers Node

// Observe implements [shards.Observer]. It passes a routine decision only to the parts that need it,
// because the calls would cost about 5% of a pipelined request.
func (n *observers) Observe(shard int, effects []lockcore.Effect, cause shards.Cause) {
	if !n.store.Journal.CoversLeases(effects) {
		n.store.Journal.NoteLeases(effects)
	}

	routine := cause.ForcedBy == nil && isRoutine(effects)
	if !routine || n.reconciler.Tracks(&effects[0]) {
		n.reconciler.Observe(shard, effects, cause)
	}
	if n.trail.Enabled() {
		n.trail.Observe(shard, effects, cause)
	}
	switch {
	case !routine, cause.MergedToken != 0, !n.history.Ignores(&effects[0]), n.history.EndsRun(shard, &effects[0]):
		n.history.Observe(shard, effects, cause)
	case len(effects) == 2:
		n.history.ObserveHandover(shard, effects, &cause)
	}
	if !routine || n.hub.WantsOrdinary() {
		n.hub.Observe(shard, effects, cause)
	}
}

// isRoutine reports whether the effects are one grant, one release, one new waiter or one handover.
func isRoutine(effects []lockcore.Effect) bool {
	if len(effects) == 1 {
		kind := effects[0].Kind
		return kind == lockcore.Granted || kind == lockcore.Released || kind == lockcore.Queued
	}
	return len(effects) == 2 && effects[0].Kind == lockcore.Released && effects[1].Kind == lockcore.Granted
}
