package reconcile

import (
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// Reconciler remembers the decisions that a later merge needs, and does the merging.
type Reconciler struct {
	// InDoubt lets merges go on although the shards may not decide, because they can end the doubt that
	// holds the shards back.
	InDoubt bool

	env    *env.Env
	shards *shards.Set
	trail  *audit.Trail
	hub    *events.Hub

	tombstones    tombstones
	settled       settledAcquires
	takeover      takeover
	conflicts     atomic.Uint64
	conflictLines logline.Limiter
}

// New returns a reconciler that remembers nothing yet.
func New(e *env.Env, set *shards.Set, trail *audit.Trail, hub *events.Hub) *Reconciler {
	return &Reconciler{env: e, shards: set, trail: trail, hub: hub}
}

// Peer is the state of the merge with one peer. It lasts as long as the link.
type Peer struct {
	Link *logship.Link
	// Kind qualifies the grants that the peer is sending.
	Kind engine.GrantKind

	target target
	// conflicts wait for the peer's tombstones, which may show that they are none.
	conflicts []events.Event
	// previewed has the tombstones that the peer sent before its grants, or is nil.
	previewed *tombstones
	// ended has the locks that the peer's copy has seen end.
	ended copies.Ended
	// changes counts the peer's holders that have changed the tables since its last join.
	changes int
	// saved is nil unless the peer is sending locks with the lease floor.
	saved *savedLocks
}

// target says into which tables a merge goes.
type target uint8

const (
	// activeTables take a merge only while they may decide.
	activeTables target = iota
	// openingTables have begun their log, and are about to decide.
	openingTables
	// copiedTables have no log.
	copiedTables
)

// Tracks reports whether Observe needs a grant or a release.
func (r *Reconciler) Tracks(e *lockcore.Effect) bool {
	return e.Token <= r.tombstones.mayBeMissed.Load() || e.Take > 0
}

// Observe implements [shards.Observer].
func (r *Reconciler) Observe(shard int, effects []lockcore.Effect, _ shards.Cause) {
	for i := range effects {
		switch e := &effects[i]; {
		case (e.Kind == lockcore.Released || e.Kind == lockcore.Expired && e.Planned) && e.Token <= r.tombstones.mayBeMissed.Load():
			r.tombstones.add(e.Token, e.Key, privileged)
		case e.Refuses(lockcore.OpRelease) && e.Conn != nil && e.Refusal != lockcore.Denied:
			r.noteUnknownRelease(e)
		default:
			r.noteSettled(shard, effects, i)
		}
	}
}
