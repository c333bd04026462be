package shards

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// The most holders of a member, and waiters of a pool, that a [Pool] lists.
const (
	maxPoolHolders = 8
	maxPoolWaiters = 20
)

// Pool describes a set of keys that clients take any of.
type Pool struct {
	// Name is the key under which the pool's acquires wait.
	Name    string
	Members []PoolMember
	// Waiters is the length of the queue, Waited the longest wait, and Queue its head.
	Waiters int
	Waited  time.Duration
	Queue   []Waiter
}

// PoolMember describes one key of a [Pool].
type PoolMember struct {
	Key string
	// Limit is the limit that the pool's latest caller gave the key.
	Limit lockcore.Limit
	// Holders counts the key's holders, however they acquired it. Oldest describes the first of them.
	Holders int
	Oldest  []Lock
	// Failures counts the recent jobs whose clients have reported an outcome.
	Failures Failures
}

// List describes up to limit pools, those with waiters first and then by name, and reports whether there
// are more. Unless may is nil, it must include every member of a pool. The result is no consistent snapshot.
func (ps *Pools) List(may KeyFilter, limit int) (pools []Pool, more bool) {
	pools, more = ps.outlines(may, limit)
	for i := range pools {
		p := &pools[i]
		lock, queue := ps.set.Queue(p.Name, maxPoolWaiters)
		p.Waiters = lock.Waiters
		p.Waited = lock.Waited
		p.Queue = queue

		for j := range p.Members {
			m := &p.Members[j]
			page := ps.set.Holders(m.Key, 0, maxPoolHolders)
			m.Holders = page.Newest.Holders
			m.Oldest = page.Locks
			m.Failures = ps.failuresOf(m.Key)
		}
	}
	return pools, more
}

// outlines is List without the holders and waiters.
func (ps *Pools) outlines(may KeyFilter, limit int) (pools []Pool, more bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var waited, others []*pool
	for _, p := range ps.byName {
		switch {
		case !p.isWithin(may):
		case p.watched:
			waited = append(waited, p)
		default:
			others = append(others, p)
		}
	}

	byName := func(a, b *pool) int { return cmp.Compare(string(a.name), string(b.name)) }
	slices.SortFunc(waited, byName)
	slices.SortFunc(others, byName)
	all := slices.Concat(waited, others)

	for _, p := range all[:min(len(all), limit)] {
		outline := Pool{Name: string(p.name)}
		for _, key := range slices.SortedFunc(slices.Values(p.keys), compareMembers) {
			outline.Members = append(outline.Members, PoolMember{Key: key, Limit: p.limits[key]})
		}
		pools = append(pools, outline)
	}
	return pools, len(all) > limit
}

// compareMembers orders keys by their text, and then by the numbers at their ends.
func compareMembers(a, b string) int {
	const digits = "0123456789"
	return cmp.Or(cmp.Compare(strings.TrimRight(a, digits), strings.TrimRight(b, digits)), len(a)-len(b), cmp.Compare(a, b))
}

// isWithin reports whether may is nil, or includes every member.
func (p *pool) isWithin(may KeyFilter) bool {
	return may == nil || !slices.ContainsFunc(p.keys, func(key string) bool { return !may.Includes([]byte(key)) })
}

// Members returns the keys of the pool with this name, or nil if there is none.
func (ps *Pools) Members(name string) []string {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.byName[name]; p != nil {
		return slices.Clone(p.keys)
	}
	return nil
}
