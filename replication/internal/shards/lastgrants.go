package shards

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// LastGrant is what a node knows about a monitored key. Its JSON is stored, and sent to peers. It is
// terse, because all keys must fit into a heartbeat.
type LastGrant struct {
	// Token and Time are 0 if no grant is known. Times are Unix milliseconds.
	Token uint64 `json:"T"`
	Time  int64  `json:"G"`
	// Since is when the first node began to monitor the key.
	Since int64 `json:"S"`
}

// GrantList has the monitored keys by their digests.
type GrantList map[string]LastGrant

func digest(key string) string {
	sum := sha256.Sum256([]byte(key))
	return base64.StdEncoding.EncodeToString(sum[:9])
}

// LastGrants collects the last grants of the monitored keys from the tables, from the storage and
// from peers. The greatest token wins, because clocks differ. Its methods may be called concurrently.
type LastGrants struct {
	mu    sync.Mutex
	known GrantList
	// version grows whenever the storage or a peer may lack something.
	version uint64
}

// Of returns what is known about a key.
func (g *LastGrants) Of(key string) LastGrant {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.known[digest(key)]
}

// Changes returns all keys and updates the caller's version. It returns nil if that is up to date.
func (g *LastGrants) Changes(version *uint64) GrantList {
	g.mu.Lock()
	defer g.mu.Unlock()
	if *version == g.version {
		return nil
	}
	*version = g.version
	return maps.Clone(g.known)
}

// Merge adds what another node or an earlier process knew. It ignores keys that are not monitored.
func (g *LastGrants) Merge(others GrantList) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, other := range others {
		known, monitored := g.known[id]
		if !monitored || known == other {
			continue
		}
		// A standby that catches up sees a grant late, so the earlier time is the better one.
		if other.Token > known.Token || other.Token == known.Token && other.Time < known.Time {
			known.Token, known.Time = other.Token, other.Time
		}
		known.Since = min(known.Since, other.Since)
		g.known[id] = known
		g.version++
	}
}

// Collect takes the new grants from a table. at and wall are one moment on its clock and the wall clock.
func (g *LastGrants) Collect(t *lockcore.Table, at lockcore.Instant, wall time.Time) {
	t.TakeGrants(at, func(key string, token uint64, age time.Duration) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if known, monitored := g.known[digest(key)]; monitored && token > known.Token {
			g.known[digest(key)] = LastGrant{token, wall.Add(-age).UnixMilli(), known.Since}
			g.version++
		}
	})
}

// setKeys keeps what it knows about the keys that stay, and reports whether anything has changed.
func (g *LastGrants) setKeys(keys []string, now time.Time) (changed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := make(GrantList, len(keys))
	for _, key := range keys {
		known[digest(key)] = cmp.Or(g.known[digest(key)], LastGrant{Since: now.UnixMilli()})
	}
	if changed = !maps.Equal(known, g.known); changed {
		g.known = known
		g.version++
	}
	return changed
}

// CollectGrants brings LastGrants up to date. It does nothing without monitored keys.
func (set *Set) CollectGrants() {
	if len(set.env.Options().Monitor.Intervals()) == 0 {
		return
	}
	for i := range set.shards {
		set.shards[i].read(func(t *lockcore.Table, at lockcore.Instant) { set.LastGrants.Collect(t, at, set.env.Wall()) })
	}
}

// monitor tells each table which of its keys the options name.
func (set *Set) monitor() {
	keys := slices.Sorted(maps.Keys(set.env.Options().Monitor.Intervals()))
	if !set.LastGrants.setKeys(keys, set.env.Wall()) {
		return
	}
	var byShard [Count][]string
	for _, key := range keys {
		i := set.Of([]byte(key)).index
		byShard[i] = append(byShard[i], key)
	}
	for i := range set.shards {
		set.shards[i].read(func(t *lockcore.Table, at lockcore.Instant) {
			set.LastGrants.Collect(t, at, set.env.Wall())
			t.Monitor(byShard[i])
		})
	}
}
