package shards

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// poolMemory is how long operators still see a pool that has no holder, waiter or recent failure.
	poolMemory = 10 * time.Minute
	// idlePoolBytes bounds the pools without waiters. The memory of the others is charged to their waiters.
	idlePoolBytes = 1 << 20
	// maxOverlaps is how many pools with waiters can have one key as a member. Each release looks at them all.
	maxOverlaps = 256
)

// Pools decides the acquires that want any k of n keys, which lie in different shards.
//
//	acquire ──► first in line, and enough members free? ── yes ──► all k are granted
//	   ▲                        │ no
//	   │                        ▼
//	resend ◄── offer ◄── waits under the pool's name
//
// A waiter holds nothing, so pools cannot deadlock, and a dead waiter keeps no member. An offer is only a
// hint, because every grant answers a request. Holders and waiters are in the tables, and everything here
// follows from the requests, so it is neither replicated nor saved.
//
// Clients could do this with a turnstile key and an acquire for each member. But then two tries would fail
// each other at the turnstile, overlapping lists could deadlock, and each handover would log two entries for
// every member.
type Pools struct {
	set *Set
	// uses counts the grants and failures of all members.
	uses atomic.Uint64

	// mu makes each request atomic among the requests for pools, and guards the fields below. It is taken
	// before a shard's mutex. Offers do not need it.
	mu     sync.Mutex
	byName map[string]*pool
	// addedBytes is the size of the pools that were added since the last trim.
	addedBytes int
}

// pool is a set of keys that a client has recently named together.
type pool struct {
	name  []byte
	shard *Shard
	keys  []string
	bytes int
	// survey is nil unless the pool has waiters.
	survey atomic.Pointer[survey]

	// limits has the limit that each key was last given. It is guarded by Pools.mu, like used and watched.
	limits map[string]lockcore.Limit
	used   lockcore.Instant
	// watched reports whether the shards wake the pool. They do while it has waiters.
	watched bool

	// yielding has the overlapping pools that leave a member to this one's first waiter. It is guarded by
	// the mutex of shard.
	yielding []*pool
}

// use returns the pool of a demand, and adds it if it is new.
func (ps *Pools) use(now lockcore.Instant, name []byte, d *lockcore.Demand) *pool {
	p := ps.byName[string(name)]
	if p == nil {
		p = ps.add(name, d)
	}

	p.used = now
	for _, m := range d.Members {
		if !m.Excluded && p.limits[string(m.Key)] != m.Limit {
			p.limits[string(m.Key)] = m.Limit
		}
	}
	return p
}

func (ps *Pools) add(name []byte, d *lockcore.Demand) *pool {
	if ps.addedBytes > idlePoolBytes {
		ps.trim()
	}

	p := &pool{name: name, shard: ps.set.Of(name), bytes: d.Bytes(), limits: make(map[string]lockcore.Limit)}
	for _, m := range d.Members {
		p.keys = append(p.keys, string(m.Key))
	}
	ps.byName[string(name)] = p
	ps.addedBytes += p.bytes
	ps.countMembers(p, 1)
	return p
}

func (ps *Pools) forget(p *pool) {
	delete(ps.byName, string(p.name))
	ps.countMembers(p, -1)
}

// trim forgets the pools without waiters that were used longest ago, until the rest fit idlePoolBytes.
func (ps *Pools) trim() {
	ps.addedBytes = 0
	kept := 0
	for _, p := range slices.SortedFunc(maps.Values(ps.byName), func(a, b *pool) int { return cmp.Compare(b.used, a.used) }) {
		ps.unwatchIfIdle(p)
		if p.watched {
			continue
		}
		kept += p.bytes
		if kept > idlePoolBytes {
			ps.forget(p)
		}
	}
}

// Housekeep forgets unused pools, surveys those with waiters, and makes the offers that no decision has caused.
// Call it once a second.
func (ps *Pools) Housekeep() {
	for _, p := range ps.forgetUnused(ps.set.env.Now()) {
		ps.survey(p)
		ps.wake(p, nil)
	}
}

func (ps *Pools) forgetUnused(now lockcore.Instant) (watched []*pool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.byName {
		ps.unwatchIfIdle(p)
		switch {
		case p.watched:
			p.used = now
			watched = append(watched, p)
		case now.Since(p.used) < poolMemory:
		case slices.ContainsFunc(p.keys, ps.isHeld), slices.ContainsFunc(p.keys, ps.hasFailures):
			p.used = now
		default:
			ps.forget(p)
		}
	}
	return watched
}

func (ps *Pools) isHeld(key string) bool { return len(ps.set.Holders(key, 0, 1).Locks) > 0 }

// watch makes the shards wake a pool. It reports false if that would exceed maxOverlaps.
func (ps *Pools) watch(p *pool) bool {
	if p.watched {
		return true
	}

	p.watched = true
	fits := true
	ps.changeWatchers(p, func(pools []*pool) []*pool {
		fits = fits && len(pools) < maxOverlaps
		return append(pools, p)
	})
	if !fits {
		ps.unwatch(p)
	}
	return fits
}

func (ps *Pools) unwatchIfIdle(p *pool) {
	if p.watched && p.waiters() == 0 {
		ps.unwatch(p)
	}
}

func (p *pool) waiters() (count int) {
	p.shard.Replay(func(t *lockcore.Table) { _, _, count = t.Glance(p.shard.latest, p.name) })
	return count
}

func (ps *Pools) unwatch(p *pool) {
	p.watched = false
	p.survey.Store(nil)
	ps.changeWatchers(p, func(pools []*pool) []*pool {
		return slices.DeleteFunc(pools, func(other *pool) bool { return other == p })
	})
}

// changeWatchers replaces the watchers of a pool's name and members. change gets a copy, because the old
// lists are read without a mutex.
func (ps *Pools) changeWatchers(p *pool, change func([]*pool) []*pool) {
	for _, key := range append([]string{string(p.name)}, p.keys...) {
		s := ps.set.Of([]byte(key))
		s.mu.Lock()
		s.setWatchers(key, change(slices.Clone(s.watchers[key])))
		s.mu.Unlock()
	}
}

func (s *Shard) setWatchers(key string, pools []*pool) {
	if s.watchers == nil {
		s.watchers = make(map[string][]*pool)
	}
	s.watchers[key] = pools
	if len(pools) == 0 {
		delete(s.watchers, key)
	}
	if len(s.watchers) == 0 {
		s.watchers = nil
	}
}

// Pooled reports whether a key belongs to a pool that has waiters. The caller holds the mutex.
func (s *Shard) Pooled(key []byte) bool { return s.watchers[string(key)] != nil }
