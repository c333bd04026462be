package replication

import (
	"errors"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
)

var (
	// ErrStarted means that Start was called twice, or after Shutdown.
	ErrStarted = errors.New("the lock node was started before")
	// ErrStopped means that the node has been shut down.
	ErrStopped = env.ErrStopped
	// ErrDiskHangs means that Shutdown has returned while the node still waits for its disk. No other
	// node may use the directory in this process.
	ErrDiskHangs = errors.New("the disk does not answer")
	// ErrStandbyBehind means that Shutdown has ended an active node while no running standby had all its locks.
	// The node must be started again, because only its files have them.
	ErrStandbyBehind = engine.ErrStandbyBehind
	// ErrTooManyConnections means that the connection limit is reached.
	ErrTooManyConnections = session.ErrTooManyConnections

	// ErrNotActive means that only the active node can do what was asked.
	ErrNotActive = role.ErrNotActive
	// ErrNoSuccessor means that no suitable standby is in sync.
	ErrNoSuccessor = role.ErrNoSuccessor
	// ErrUnderWay means that the node is handing off already.
	ErrUnderWay = role.ErrUnderWay
	// ErrHandoffFailed means that this node stays active.
	ErrHandoffFailed = engine.ErrHandoffFailed
	// ErrHandoffUnsure means that the successor did not confirm the handoff in time.
	ErrHandoffUnsure = engine.ErrHandoffUnsure

	// ErrCannotRecover means that the node has no loss to recover from, or that another
	// node is the better one for it.
	ErrCannotRecover = engine.ErrCannotRecover

	// ErrNotHeld means that the key has no holder.
	ErrNotHeld = shards.ErrNotHeld
	// ErrTaken means that the key is held with another token.
	ErrTaken = shards.ErrTaken
	// ErrNotWaiting means that a queue has no waiter with the given ID.
	ErrNotWaiting = shards.ErrNotWaiting
)
