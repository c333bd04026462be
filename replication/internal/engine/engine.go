package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/selfcheck"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

// Engine decides which node is active, and replicates the locks. Its methods may be called
// concurrently.
type Engine interface {
	// Record takes each decision. The reply waits at the [service.Gate] for the index that it returns.
	shards.Recorder
	// Flush sends the decisions of a batch of requests to the other nodes. Call it outside of any shard.
	Flush()
	// AwaitCommit reports whether the decisions so far are as safe as the engine promises. It waits
	// for at most twice the failure timeout.
	AwaitCommit() (committed bool)
	// SendHeartbeats sends the next heartbeats now. Call it outside of any shard.
	SendHeartbeats()
	// RecheckClock is [service.State.RecheckClock].
	RecheckClock()
	// AcceptPeer serves an incoming peer connection until it ends. first is its input so far.
	AcceptPeer(conn net.Conn, first []byte) error

	// Status returns the node's view of its cluster.
	Status() Status
	// CheckReload returns an error if the engine cannot go on with a configuration.
	CheckReload(cfg config.Cluster, o *config.Options) error
	// Reconfigure applies a configuration that CheckReload has accepted, and the current options.
	Reconfigure(cfg config.Cluster)
	// Recover lets the node go on after a loss, on the word of the operator named by. With dryRun it
	// only describes the result. Its errors match [ErrCannotRecover].
	Recover(dryRun bool, by string) (Recovery, error)

	// RequestHandoff begins a handoff to the given node, or to the best standby if to is empty. This
	// node does not take the role back for keep.
	RequestHandoff(to string, keep time.Duration) error
	// AwaitHandoff waits for the result of a handoff, and returns the new active node.
	AwaitHandoff(ctx context.Context) (active string, err error)
	// DrainStandby keeps the active role from this node for keep, and returns the active node. It does
	// nothing and returns "" unless this node follows one.
	DrainStandby(keep time.Duration) (active string)
	// Following returns the address of the active node if that is another node, and "" otherwise.
	Following() string

	// BeginStop announces a planned stop. An active node begins to hand off.
	BeginStop()
	// Leaving reports whether a stopping node still has a handoff to finish or grants to send.
	Leaving() bool
	// AwaitLeaving waits a limited time for Leaving to turn false.
	AwaitLeaving(ctx context.Context)
	// Stop ends all decisions. It describes the locks that the caller must save, or returns nil. The
	// stop goes on after an error, which matches [ErrStandbyBehind].
	Stop() (*store.Parting, error)
	// CloseLinks closes the links to all peers, after Stop.
	CloseLinks()
	// CheckStopped verifies that no link or timer is left after CloseLinks.
	CheckStopped() error
	// Locked reports whether any goroutine holds the engine's mutex. Only the simulator can tell which.
	Locked() bool
}

// Parts are the parts of a node that an engine drives. Both engines have the same ones.
type Parts struct {
	Env       *env.Env
	State     *service.State
	Ledger    *quota.Ledger
	Shards    *shards.Set
	Hub       *events.Hub
	Store     *store.Store
	Agreement *Agreement
	SelfCheck *selfcheck.Check
	Clients   Clients
	// Dir is the directory of the journal, or nil. It is set before an engine starts.
	Dir journal.Dir
	// NewTransport is called when an engine first has peers.
	NewTransport func(peer.Handler) Transport
	// ServeRelay is [peer.Config.ServeRelay].
	ServeRelay func(conn net.Conn, from string)
}

// Clients is an engine's view of the client connections. Package session implements it.
type Clients interface {
	RetryBuffered()
	Requeue(dequeued []lockcore.Effect)
	AnnounceActive(addr string, generation uint64)
	ExpectOldTokens()
	ExpectReconnects()
	DropDelayed()
}

// Switch passes a node from one engine to the next. The tables keep their content.
type Switch struct {
	// Position says how recent the tables are, and no token has a greater Generation.
	Position   oplog.Position
	Generation uint64
	// Descent says from where the tables have come. It is zero after a formed quorum.
	Descent copies.Descent
	// Address is the node's address in the quorum that it leaves. Its configuration may no longer have one.
	Address string
	// OwesGrants reports whether the node was active beside the active node of its next mode.
	OwesGrants bool
	// EndedQuorum is the ID of the quorum that the node leaves, or 0 if it belonged to none.
	EndedQuorum uint64
	// Quorum is the ID of the quorum that the node belongs to although it has lost its log, or 0.
	Quorum uint64
	// GateIndex is the last index that a reply has waited for. The next engine continues after it.
	GateIndex uint64
	// HeldOff is the rest of the node's own hold-off.
	HeldOff time.Duration
	Moves   RoleTransitions
}

// CheckQuorumDir returns an error if the options ask for a quorum, and the node cannot write a journal.
func (p *Parts) CheckQuorumDir(o *config.Options) error {
	if !o.Quorum {
		return nil
	}
	if p.Dir == nil {
		return errors.New("replication quorum needs a directory for the journal")
	}
	if err := journal.Probe(p.Dir); err != nil {
		return fmt.Errorf("replication quorum needs a writable data directory: %w", err)
	}
	return nil
}
