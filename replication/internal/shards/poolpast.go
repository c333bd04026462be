package shards

import "github.com/caddylock/caddylock/lockcore"

// This file has what the history asks about pools.

// Wanted returns what the acquire that e ends has asked for. The limit for a pool is the loosest of its
// members' limits. The caller holds the mutex.
func (s *Shard) Wanted(e *lockcore.Effect) Wants {
	if e.Take > 0 && e.Kind == lockcore.Granted {
		m := s.members[string(e.Key)]
		return Wants{string(m.grantedBy), m.loosest, int(e.Take)}
	}
	return Wants{string(e.Key), e.Limit, int(e.Take)}
}

// AllMembers returns the keys of each pool, by its name. The lists must not be changed.
func (ps *Pools) AllMembers() map[string][]string {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	members := make(map[string][]string, len(ps.byName))
	for name, p := range ps.byName {
		members[name] = p.keys
	}
	return members
}

// AwaitedSince says for each member of a pool with waiters when the oldest of them was queued, on the node's
// clock. Under the name of any pool it has the earliest time of that pool's members.
func (ps *Pools) AwaitedSince() map[string]lockcore.Instant {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	since := make(map[string]lockcore.Instant)
	note := func(key string, at lockcore.Instant) {
		if known, ok := since[key]; !ok || at < known {
			since[key] = at
		}
	}

	for _, p := range ps.byName {
		if !p.watched {
			continue
		}
		var queued lockcore.Instant
		p.shard.read(func(t *lockcore.Table, at lockcore.Instant) {
			seen, _, _ := t.Look(at, p.name, 0)
			queued = p.shard.NodeTime().Add(-seen.Waited)
		})
		for _, key := range p.keys {
			note(key, queued)
		}
	}

	for name, p := range ps.byName {
		for _, key := range p.keys {
			if at, ok := since[key]; ok {
				note(name, at)
			}
		}
	}
	return since
}
