package reconcile

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
)

// A node can fail after it has journaled a grant, and before the client or a standby has heard of it. The client
// then resends or cancels its acquire at the successor, where it may time out or get other members of a pool.
// When the failed node returns, its grant must not be merged, because no client would release it.
//
// The successor drops only the grants whose acquires it has settled itself. Dropping all that count as
// unanswered would need no memory, but it would free held keys wherever that label is wrong, as after a change
// from async to sync.

// settledAcquires are the acquires that clients have cancelled, seen time out, or had granted by a pool since
// the last failover. The zero value remembers none.
type settledAcquires struct {
	// until is the latest start of an acquire that is remembered. Resends come first after a failover, so a
	// full set keeps what it has, and adds only the acquires that were waiting when it filled up.
	until atomic.Int64

	mu  sync.Mutex
	set map[acquire]bool
}

// acquire is the name of a resendable acquire. Its key names a lock or a pool.
type acquire struct {
	identity, client, key string
	tag                   uint64
}

// NoteFailover notes that this node takes over from one that may return with grants that no client knows.
func (r *Reconciler) NoteFailover() {
	s := &r.settled
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set = make(map[acquire]bool)
	s.until.Store(int64(lockcore.Never))
}

// noteSettled remembers the acquire that effects[i] settles, if it does.
func (r *Reconciler) noteSettled(shard int, effects []lockcore.Effect, i int) {
	e, s := &effects[i], &r.settled
	// Without a connection, the waiter may be the stale copy of one that the failed node has granted and answered.
	if s.until.Load() == 0 || e.Conn == nil || e.Owner == nil || e.Owner.Client == "" {
		return
	}

	var waited time.Duration
	switch {
	case e.Kind == lockcore.TimedOut, e.Kind == lockcore.Granted && e.Take > 0:
		waited = e.Age
	case e.Kind == lockcore.Cancelled:
		isItsWaiter := func(w lockcore.Effect) bool { return w.Kind == lockcore.Withdrawn && w.Acquire == e.Acquire }
		if j := slices.IndexFunc(effects, isItsWaiter); j >= 0 {
			waited = effects[j].Age
		}
	default:
		return
	}

	in := r.shards.At(shard)
	if now := in.NodeTime(); now.Add(-waited) <= lockcore.Instant(s.until.Load()) {
		s.add(now, acquire{e.Owner.Identity, e.Owner.Client, in.Wanted(e).Key, e.Acquire})
	}
}

func (s *settledAcquires) add(now lockcore.Instant, a acquire) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set[a] = true
	if len(s.set) >= maxTombstones {
		s.until.CompareAndSwap(int64(lockcore.Never), int64(now))
	}
}

// isSettled reports whether the client of a peer's holder has had another answer to its acquire here. pools has
// the members of each pool.
//
// That counts only for a node that has served no longer than until the failover. A rival may have given its
// grant to a resend, after the client had missed the answer here.
func (r *Reconciler) isSettled(p *Peer, h *lockcore.Held, pools map[string][]string) bool {
	if (p.Kind != engine.Unanswered && p.Kind != engine.Unreplicated) || h.Tag == 0 {
		return false
	}

	s := &r.settled
	s.mu.Lock()
	defer s.mu.Unlock()
	has := func(key string) bool { return s.set[acquire{h.Owner.Identity, h.Owner.Client, key, h.Tag}] }
	for name, members := range pools {
		if has(name) && slices.Contains(members, string(h.Key)) {
			return true
		}
	}
	return has(string(h.Key))
}
