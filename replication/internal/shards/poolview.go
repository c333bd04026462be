package shards

import (
	"bytes"
	"cmp"
	"iter"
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

// All describes the pools, those with waiters first and then by name. Unless may is nil, it must include every
// member of a pool. The result is no consistent snapshot.
//
// Pools may overlap, so their descriptions together can be far larger than the tables. All therefore reads a
// pool only when the caller asks for it.
func (ps *Pools) All(may KeyFilter) iter.Seq[Pool] { return ps.describeEach(may, ps.sorted) }

// After is like All for the pools whose names follow name, in the order of their names alone.
func (ps *Pools) After(may KeyFilter, name string) iter.Seq[Pool] {
	return ps.describeEach(may, func() []*pool {
		list := slices.DeleteFunc(ps.sorted(), func(p *pool) bool { return string(p.name) <= name })
		slices.SortFunc(list, byName)
		return list
	})
}

func (ps *Pools) describeEach(may KeyFilter, list func() []*pool) iter.Seq[Pool] {
	return func(yield func(Pool) bool) {
		for _, p := range list() {
			if p.isWithin(may) && !yield(ps.describe(p)) {
				return
			}
		}
	}
}

// sorted returns the pools in the order of All.
func (ps *Pools) sorted() []*pool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var waited, others []*pool
	for _, p := range ps.byName {
		if p.watched {
			waited = append(waited, p)
		} else {
			others = append(others, p)
		}
	}

	slices.SortFunc(waited, byName)
	slices.SortFunc(others, byName)
	return slices.Concat(waited, others)
}

func byName(a, b *pool) int { return bytes.Compare(a.name, b.name) }

// describe reads a pool's members, holders and waiters. The caller holds no mutex.
func (ps *Pools) describe(p *pool) Pool {
	members := make([]PoolMember, len(p.keys))
	ps.mu.Lock()
	for i, key := range p.keys {
		members[i] = PoolMember{Key: key, Limit: p.limits[key]}
	}
	ps.mu.Unlock()
	slices.SortFunc(members, func(a, b PoolMember) int { return compareMembers(a.Key, b.Key) })

	name := string(p.name)
	lock, queue := ps.set.Queue(name, maxPoolWaiters)
	for i := range members {
		m := &members[i]
		page := ps.set.Holders(m.Key, 0, maxPoolHolders)
		m.Holders = page.Newest.Holders
		m.Oldest = page.Locks
		m.Failures = ps.failuresOf(m.Key)
	}
	return Pool{Name: name, Members: members, Waiters: lock.Waiters, Waited: lock.Waited, Queue: queue}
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
