package replication

import (
	"errors"
	"net"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/history"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
)

// This file has the hooks for the simulator and for tests. They may change in any release.

// World replaces the surroundings of a node.
type World struct {
	Runtime      env.Runtime
	NewTransport func(peer.Handler) engine.Transport
	// Observers see every decision, after the node's own.
	Observers []shards.Observer
	// LogTail is how many bytes of the replication log are kept; 0 means the default.
	LogTail int
	// SmallJournal is [journal.Budget.SmallState], which makes compactions frequent.
	SmallJournal int64
	// Sizes replace the other thresholds.
	Sizes env.Sizes
}

// The types of a [World].
type (
	Runtime  = env.Runtime
	Timer    = env.Timer
	Observer = shards.Observer
	Cause    = shards.Cause
)

// RealRuntime returns the clocks and goroutines of the process.
func RealRuntime() Runtime { return env.Real() }

// Open replaces Serve in a simulation. See [session.Server.Open].
func (n *Node) Open(conn net.Conn) (*session.Conn, error) { return n.sessions.Open(conn) }

// Housekeep replaces the background loops in a simulation. Call it once a second.
func (n *Node) Housekeep() {
	n.housekeep()
	n.store.Step()
}

// FinishShutdown completes a simulated stop after BeginShutdown.
func (n *Node) FinishShutdown() {
	n.env.AwaitLock(&n.lifecycleMu)
	defer n.lifecycleMu.Unlock()
	_ = n.finishShutdown(n.env.Context)
}

// Kill stops a running node as a crash would: it hands nothing off and saves nothing.
func (n *Node) Kill() {
	n.env.AwaitLock(&n.lifecycleMu)
	defer n.lifecycleMu.Unlock()
	if n.phase == running {
		n.relaysIn.Close()
		_, _ = n.engine().Stop()
		n.stopBackground()
		n.engine().CloseLinks()
		n.store.Journal.Close()
		n.store.Journal.ReleaseDir()
		n.sessions.Close(n.env.Context)
	}
}

// Walk visits all locks and waiters.
func (n *Node) Walk(held func(*lockcore.Held), waiting func(*lockcore.Waiting)) {
	n.shards.Walk(held, waiting)
}

// Check verifies the invariants of the tables, and that every counter matches what it counts.
// Clients may be active, but they wait while it visits every lock.
func (n *Node) Check() error {
	return errors.Join(n.shards.Check(), n.sessions.Check(), n.state.Gate.Check())
}

// CheckIdle is Check for a node whose clients have all disconnected. They may have left only locks
// and resendable acquires. A stopped node must have no watcher, link or timer either. Poll it
// unless every client's Serve has returned.
func (n *Node) CheckIdle() error {
	n.env.AwaitLock(&n.lifecycleMu)
	defer n.lifecycleMu.Unlock()
	err := errors.Join(n.Check(), n.sessions.CheckIdle(), n.shards.CheckIdle(), n.state.Gate.CheckIdle())
	if n.phase == stopped {
		err = errors.Join(err, n.hub.CheckStopped(), n.engine().CheckStopped(), n.shards.CheckStopped(), env.CheckNone("relays", n.relaysIn.Count()))
	}
	return err
}

// EngineLocked reports whether the mutex of either engine is held. The simulator asks at each disk access.
func (n *Node) EngineLocked() bool { return n.priority.Locked() || n.engine().Locked() }

// QuorumPosition says what the tables of a quorum's node reflect. It is zero in the other modes.
func (n *Node) QuorumPosition() raftlog.Position {
	if q := n.runningQuorum(); q != nil {
		return q.Position()
	}
	return raftlog.Position{}
}

// Parts are the parts of a node that their own tests inspect or drive directly.
type Parts struct {
	Env        *env.Env
	State      *service.State
	Ledger     *quota.Ledger
	Shards     *shards.Set
	Trail      *audit.Trail
	Sender     *logship.Sender
	Reconciler *reconcile.Reconciler
	Store      *store.Store
	History    *history.History
}

// Parts returns the node's parts. Their types are internal.
func (n *Node) Parts() Parts {
	return Parts{n.env, n.state, n.ledger, n.shards, n.trail, n.priority.Sender, n.reconciler, n.store, n.history}
}
