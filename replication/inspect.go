package replication

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/session"
)

// Options returns the current options.
func (n *Node) Options() Options { return *n.env.Options() }

// Serving reports whether the node is active and not frozen.
func (n *Node) Serving() bool { return n.state.Mode() == service.Deciding }

// Status returns the node's view of its cluster.
func (n *Node) Status() Status { return n.engine().Status() }

// Lock returns a key's lock and its first 1000 waiters. It reports whether the key is held or waited
// for.
func (n *Node) Lock(key string) (lock Lock, queue []Waiter, ok bool) { return n.shards.Inspect(key) }

// Queue is like Lock for up to limit waiters. The lock is zero if the key is not in use.
func (n *Node) Queue(key string, limit int) (Lock, []Waiter) { return n.shards.Queue(key, limit) }

// Holders returns up to limit holders of a key whose tokens are greater than after.
func (n *Node) Holders(key string, after uint64, limit int) HolderPage {
	return n.shards.Holders(key, after, limit)
}

// Absence says for how long a client has had no connection to the active node.
type Absence struct {
	For time.Duration
	// IsLeast reports whether For is only a lower bound. A node forgets a client after a minute, and does not
	// know who was connected to its predecessor.
	IsLeast bool
}

// AbsenceOf returns nil if a holder's client is connected, or if the node cannot know, because it does not serve
// or the client has no ID.
func (n *Node) AbsenceOf(holder *lockcore.Owner) *Absence {
	d, away := n.sessions.Absence(holder)
	if !away || !n.Serving() {
		return nil
	}

	known := min(session.ClientRetention, n.env.Now().Since(lockcore.Instant(n.servingSince.Load())))
	return &Absence{For: min(d, known), IsLeast: d >= known}
}

// Locks returns a page of the keys that are held or waited for, and reports whether more follow. It
// fails only if ctx ends. Searching a million keys takes about a second.
//
// The order is stable until the node restarts or loads a new copy. So paging finds every key that
// exists throughout exactly once. A page is not a consistent snapshot.
func (n *Node) Locks(ctx context.Context, l Listing) (locks []Lock, more bool, err error) {
	return n.shards.List(ctx, l)
}

// Browse is like Locks, but sorts the keys by their bytes. Unless delimiter is empty, it groups the
// keys that are equal up to the first delimiter after the prefix. Every call reads all keys.
func (n *Node) Browse(ctx context.Context, l Listing, delimiter string) (Directory, error) {
	return n.shards.Browse(ctx, l, delimiter)
}

// Contended returns up to limit keys with the longest waits, and as many with the longest queues. The
// candidates of elections and spreads count for neither, and are not among a lock's Waiters.
func (n *Node) Contended(limit int) (byWait, byQueue []Lock) { return n.shards.Contended(limit, nil) }

// ContendedAmong is like Contended for the selected keys. See [KeyFilter] for the filter's rules.
func (n *Node) ContendedAmong(limit int, filter func(key []byte) bool) (byWait, byQueue []Lock) {
	return n.shards.Contended(limit, filter)
}

// Pools returns up to limit of the pools that this node has recently served, those with waiters first, and
// reports whether there are more. Unless may is nil, it must include every member of a pool.
func (n *Node) Pools(may KeyFilter, limit int) (pools []Pool, more bool) {
	for p := range n.AllPools(may) {
		if len(pools) == limit {
			return pools, true
		}
		pools = append(pools, p)
	}
	return pools, false
}

// AllPools is like Pools, but reads one pool at a time, so that the caller can stop when it has enough. Pools
// may overlap, so a list of them can take far more memory than their locks.
func (n *Node) AllPools(may KeyFilter) iter.Seq[Pool] { return n.shards.Pools.All(may) }

// PoolsAfter is like AllPools for the pools whose names follow name, in the order of their names. That order
// does not change with their waiters, so it suits a list with several pages.
func (n *Node) PoolsAfter(may KeyFilter, name string) iter.Seq[Pool] {
	return n.shards.Pools.After(may, name)
}

// PoolMembers returns the keys of the pool with this name, or nil if the node has not recently served it.
func (n *Node) PoolMembers(name string) []string { return n.shards.Pools.Members(name) }

// IdlePools returns the pools whose free members have idled behind a waiter for some seconds. may is as for Pools.
func (n *Node) IdlePools(may KeyFilter) []IdlePool { return n.shards.Pools.Idle(may) }

// Watch returns a watcher that receives the recent notable events, and then new events.
func (n *Node) Watch(w Watch) *Watcher { return n.hub.Watch(w) }

// Denials returns the recently denied requests, newest first. The node keeps ten per identity or
// anonymous address, and 1000 in all.
func (n *Node) Denials() []Denial { return n.denials.List() }

// Memory estimates the memory that the node uses for its clients.
func (n *Node) Memory() MemoryUse { return n.ledger.MemoryUse() }

// ConnSummary names the heaviest users of connections. It may be a second old.
func (n *Node) ConnSummary() ConnSummary { return n.sessions.Conns.Summary() }

// Usages returns the usage of every identity that uses anything or has hit a limit, sorted by name.
// It returns nil without access rules.
func (n *Node) Usages() []Usage {
	o := n.env.Options()
	if o.Access == nil {
		return nil
	}
	for _, identity := range n.sessions.Conns.Identities() {
		n.ledger.Of(identity) // An identity whose connections were all rejected has no account yet.
	}
	return n.ledger.Usages(o.MaxLease, n.sessions.Conns.Allowance)
}

// Fullest returns up to limit of the selected usages, those closest to a limit first.
func Fullest(usages []Usage, limit int, selected func(*Usage) bool) []Usage {
	fullest := slices.DeleteFunc(slices.Clone(usages), func(u Usage) bool { return !selected(&u) })
	slices.SortStableFunc(fullest, func(a, b Usage) int { return cmp.Compare(b.Part(), a.Part()) })
	return fullest[:min(len(fullest), limit)]
}
