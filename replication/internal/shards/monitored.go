package shards

import (
	"maps"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
)

// Monitors reports whether a key of this shard is monitored. The caller holds the mutex.
func (s *Shard) Monitors(key []byte) bool { return len(s.monitored) > 0 && s.monitored[string(key)] }

// CollectGrants brings LastGrants up to date. It does nothing without monitored keys.
func (set *Set) CollectGrants() {
	if set.LastGrants.IsEmpty() {
		return
	}
	for i := range set.shards {
		set.shards[i].read(func(t *lockcore.Table, at lockcore.Instant) { set.LastGrants.Collect(t, at, set.env.Wall()) })
	}
}

// MergeGrants adds what another node or an earlier process knew about monitored keys.
func (set *Set) MergeGrants(others GrantList) { set.updateMonitored(set.LastGrants.merge(others)) }

// monitor applies the keys that the options name.
func (set *Set) monitor() {
	keys := slices.Sorted(maps.Keys(set.env.Options().Monitor.Intervals()))
	set.updateMonitored(set.LastGrants.configure(keys, set.env.Wall()))
}

func (set *Set) updateMonitored(keys []string) {
	for _, key := range keys {
		s := set.Of([]byte(key))
		s.mu.Lock()
		s.updateMonitored(key)
		s.mu.Unlock()
	}
}

// updateMonitored tells the table whether LastGrants monitors a key now. The caller holds the mutex.
func (s *Shard) updateMonitored(key string) {
	g := &s.set.LastGrants
	g.mu.Lock()
	isMonitored := g.monitors(digest(key))
	g.mu.Unlock()

	switch {
	case isMonitored == s.monitored[key]:
		return
	case isMonitored:
		s.monitored[key] = true
	default:
		delete(s.monitored, key)
	}
	s.Table.Monitor(slices.Sorted(maps.Keys(s.monitored)))
}
