package shards

import (
	"bytes"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// recheckAfter is the age at which a first waiter is asked for its demand again, if that can change.
const recheckAfter = 500 * time.Millisecond

// touchPools notes the pools that the effects may have unblocked. The caller holds the mutex.
func (s *Shard) touchPools(effects []lockcore.Effect) {
	for i := range effects {
		switch e := &effects[i]; e.Kind {
		case lockcore.Kept, lockcore.Queried, lockcore.Identified, lockcore.Offered:
		default:
			s.touch(s.watchers[string(e.Key)])
		}
	}
}

// touchAllPools is for the loss of a connection, which takes waiters out of line without an effect.
func (s *Shard) touchAllPools() {
	for _, pools := range s.watchers {
		s.touch(pools)
	}
}

func (s *Shard) touch(pools []*pool) {
	for _, p := range pools {
		s.touched = append(s.touched, p)
		if p.shard == s {
			s.touched = append(s.touched, p.yielding...)
			p.yielding = nil
		}
	}
}

// wake makes an offer to a pool's first waiter if it could have its members. The caller holds no shard's mutex.
func (ps *Pools) wake(p *pool) {
	var first lockcore.Turn
	now := ps.set.env.Now()
	p.shard.With(now, func(t *lockcore.Table, at lockcore.Instant) { first, _ = t.FirstTurn(at, p.name) })
	if !first.Connected || first.Demand == nil {
		return
	}

	stale := first.Demand.Recheck && first.DemandAge >= recheckAfter
	if !stale && len(ps.candidates(p, &first)) < first.Demand.Take {
		return
	}

	at, mayDecide := p.shard.Lock(now)
	if !mayDecide {
		p.shard.Unlock()
		return
	}
	p.shard.Commit(p.shard.Table.Offer(at, p.name, &first), Cause{})
}

// candidate is a member that an acquire holds or may take.
type candidate struct {
	// index is the member's place in the demand.
	index int
	// rank is the number of the member's holders, or -1 if the acquire is one of them.
	rank int
}

// candidates returns the members that an acquire could have now, the best first.
func (ps *Pools) candidates(p *pool, turn *lockcore.Turn) []candidate {
	found := make([]candidate, 0, len(turn.Demand.Members))
	for i := range turn.Demand.Members {
		m := &turn.Demand.Members[i]
		s := ps.set.Of(m.Key)
		s.mu.Lock()
		vacancy := s.Table.Vacancy(m, turn.Owner, turn.Tag)
		overlapping := s.watchers[string(m.Key)]
		s.mu.Unlock()

		goesFirst := func(other *pool) bool { return other != p && other.goesBefore(p, turn, m.Key) }
		switch {
		case vacancy.Own:
			found = append(found, candidate{index: i, rank: -1})
		case vacancy.Free && turn.First && !slices.ContainsFunc(overlapping, goesFirst):
			found = append(found, candidate{index: i, rank: vacancy.Holders})
		}
	}

	slices.SortStableFunc(found, func(a, b candidate) int { return a.rank - b.rank })
	return found
}

// goesBefore reports whether the first waiter of p wants the key, and is older than a turn in another pool.
// That pool is then woken when the queue of p changes. The oldest waiter of all never yields, so pools
// cannot wait for each other in a circle.
func (p *pool) goesBefore(other *pool, turn *lockcore.Turn, key []byte) bool {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	first, ok := p.shard.Table.FirstTurn(p.shard.latest, p.name)
	if !ok || first.Queued >= turn.Queued || first.Demand == nil {
		return false
	}
	if !slices.ContainsFunc(first.Demand.Members, func(m lockcore.Member) bool { return !m.Excluded && bytes.Equal(m.Key, key) }) {
		return false
	}

	if turn.Queued != lockcore.Never && !slices.Contains(p.yielding, other) && len(p.yielding) < maxOverlaps {
		p.yielding = append(p.yielding, other) // Housekeep wakes those that do not fit.
	}
	return true
}
