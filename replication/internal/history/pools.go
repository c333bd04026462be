package history

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// The members of a pool lie in other shards, which an observer may not lock. So the record of a wait for a
// pool is completed within a second afterwards, or as soon as anybody reads the history.

const (
	// maxUnsettled is how many such records can wait. Further ones are dropped.
	maxUnsettled = 2048
	// maxPoolLines is how many pools have their earlier waiters remembered.
	maxPoolLines = 256
	// maxRivalPools is how many overlapping pools are searched for an earlier waiter.
	maxRivalPools = 16
)

// poolWaits has what the observers of all shards note about the waits for pools.
type poolWaits struct {
	// settling is held while records are completed. It is taken before a shard's mutex, and mu after it.
	settling sync.Mutex

	mu        sync.Mutex
	lines     map[string]line
	unsettled []*account
}

// leave notes the end of a pool's first waiter.
func (p *poolWaits) leave(e *lockcore.Effect, wants shards.Wants, now, handover time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l, known := p.lines[wants.Key]; known || len(p.lines) < maxPoolLines {
		l.leave(e, wants.Limit, now, handover)
		p.lines[wants.Key] = l
	}
}

func (p *poolWaits) lineOf(name string) line {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lines[name]
	l.turns = slices.Clone(l.turns)
	return l
}

// prune forgets the turns that delayed no current waiter. since is from [shards.Pools.AwaitedSince].
func (p *poolWaits) prune(since map[string]lockcore.Instant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, l := range p.lines {
		if from, awaited := since[name]; awaited {
			l.forgetBefore(time.Duration(from))
			p.lines[name] = l
		} else {
			delete(p.lines, name)
		}
	}
}

// postpone keeps an account for SettlePools, and reports whether there was room.
func (p *poolWaits) postpone(a *account) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.unsettled) == maxUnsettled {
		return false
	}
	p.unsettled = append(p.unsettled, a)
	return true
}

// SettlePools completes and keeps the postponed records. Call it before the tables are replaced, because
// they are the evidence. The caller holds no mutex of a shard, the pools or the history.
func (h *History) SettlePools() {
	p := &h.pools
	p.settling.Lock()
	defer p.settling.Unlock()

	p.mu.Lock()
	waits := p.unsettled
	p.unsettled = nil
	p.mu.Unlock()
	if len(waits) == 0 {
		return
	}

	reader := poolReader{h, h.shards.Pools.AllMembers(), make(map[string]*queue), make(map[string]*queue), make(map[*queue][]*queue)}
	for _, w := range waits {
		own := reader.pool(w.wants.Key)
		w.settle(own, func() []*queue { return reader.rivalsOf(own) })
		h.keep(w.record, w.level)
	}
}

// poolReader reads each key and pool once for a batch of records.
type poolReader struct {
	history     *History
	members     map[string][]string
	keys, pools map[string]*queue
	rivals      map[*queue][]*queue
}

func (r *poolReader) read(key string, f func(o *observer, key []byte)) {
	shard := r.history.shards.Of([]byte(key))
	shard.Read(func() { f(&r.history.observers[shard.Index()], []byte(key)) })
}

func (r *poolReader) turns(name string, l line) func() []turn {
	return sync.OnceValue(func() (turns []turn) {
		r.read(name, func(o *observer, key []byte) { turns = o.withQueued(l, key) })
		return turns
	})
}

func (r *poolReader) key(name string) *queue {
	if r.keys[name] == nil {
		r.read(name, func(o *observer, key []byte) {
			w := o.watches.find(key)
			if w == nil {
				w = o.watches.blank(key)
			}
			ev := o.evidenceOf(key, &w.trace, noGrant)
			r.keys[name] = newQueue(name, []*evidence{ev}, r.turns(name, ev.line))
		})
	}
	return r.keys[name]
}

func (r *poolReader) pool(name string) *queue {
	if r.pools[name] == nil {
		q := newQueue(name, nil, r.turns(name, r.history.pools.lineOf(name)))
		for _, key := range r.members[name] {
			q.members = append(q.members, r.key(key).members...)
		}
		r.pools[name] = q
	}
	return r.pools[name]
}

// rivalsOf returns the queues of a pool's members, and of the pools that share one.
func (r *poolReader) rivalsOf(own *queue) []*queue {
	rivals := r.rivals[own]
	if rivals != nil {
		return rivals
	}

	isMember := make(map[string]bool)
	for _, m := range own.members {
		isMember[m.key] = true
		rivals = append(rivals, r.key(m.key))
	}
	for _, name := range slices.Sorted(maps.Keys(r.members)) {
		overlaps := slices.ContainsFunc(r.members[name], func(key string) bool { return isMember[key] })
		if overlaps && name != own.name && len(rivals) < len(own.members)+maxRivalPools {
			rivals = append(rivals, r.pool(name))
		}
	}
	r.rivals[own] = rivals
	return rivals
}
