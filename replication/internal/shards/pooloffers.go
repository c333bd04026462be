package shards

import (
	"bytes"
	"cmp"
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
		case lockcore.Kept, lockcore.Queried, lockcore.Identified:
		case lockcore.Cancelled:
			// It is only the answer, and follows an effect of its own if the cancel has ended anything. A
			// pool's cancel visits every member, so waking the pool for each would take quadratic time.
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

// wake makes an offer to a pool's first waiter if it could have its members. That offer wakes the pool again,
// for the next waiter. The caller holds no shard's mutex.
//
// The offer leaves with the replies of the requester, which saves waking a goroutine for it. The requester
// may be nil. The result is that of [Shard.Commit].
func (ps *Pools) wake(p *pool, requester Receiver) (recorded bool) {
	var first lockcore.Turn
	now := ps.set.env.Now()
	p.shard.With(now, func(t *lockcore.Table, at lockcore.Instant) { first, _ = t.FirstTurn(at, p.name) })
	if !first.Connected || first.Demand == nil {
		return false
	}

	var members []*lockcore.Member
	if found := ps.candidates(p, &first); len(found) >= first.Demand.Take {
		for _, c := range found[:first.Demand.Take] {
			members = append(members, &first.Demand.Members[c.index])
		}
	}

	// A recheck stops the line for a round trip, so it waits until the line stands still anyway.
	recheck := first.Demand.Recheck && first.DemandAge >= recheckAfter && first.Offers == 0
	if members == nil && !recheck {
		return false
	}

	at, mayDecide := p.shard.Lock(now)
	if !mayDecide {
		p.shard.Unlock()
		return false
	}
	return p.shard.Commit(p.shard.Table.OfferMembers(at, p.name, &first, members), Cause{Requester: requester})
}

// candidate is a member that an acquire holds or may take.
type candidate struct {
	// index is the member's place in the demand.
	index int
	// rank is the number of the member's holders and promised places, or -1 if the acquire is a holder.
	rank int
	// promised reports whether the acquire's offer was for this member. It wins a tie, because the others
	// may be promised to later waiters.
	promised bool
	// lastUse makes the remaining ties rotate.
	lastUse uint64
}

// compare puts the better candidate first.
func (a candidate) compare(b candidate) int {
	switch {
	case a.rank != b.rank:
		return a.rank - b.rank
	case a.promised == b.promised:
		return cmp.Compare(a.lastUse, b.lastUse)
	case a.promised:
		return -1
	}
	return 1
}

// candidates returns the members that an acquire could have now, the best first.
func (ps *Pools) candidates(p *pool, turn *lockcore.Turn) []candidate {
	promises := make(map[string]lockcore.Promise)
	p.addPromises(promises, p, turn)
	asked := map[*pool]bool{p: true}

	found := make([]candidate, 0, len(turn.Demand.Members))
	for i := range turn.Demand.Members {
		m := &turn.Demand.Members[i]
		s := ps.set.Of(m.Key)
		s.mu.Lock()
		vacancy := s.Table.Vacancy(m, turn.Owner, turn.Tag)
		overlapping := s.watchers[string(m.Key)]
		lastUse := s.lastUse(m.Key)
		s.mu.Unlock()

		// An older waiter can move from its line to the offers at any time, so look at the line first.
		goesFirst := func(other *pool) bool { return other != p && other.goesBefore(p, turn, m.Key) }
		open := vacancy.Free && turn.First && !slices.ContainsFunc(overlapping, goesFirst)
		for _, other := range overlapping {
			if open && !asked[other] {
				asked[other] = true
				other.addPromises(promises, p, turn)
			}
		}
		promise := promises[string(m.Key)]

		switch {
		case vacancy.Own:
			found = append(found, candidate{index: i, rank: -1})
		case open && vacancy.FreeBeside(promise):
			found = append(found, candidate{index: i, rank: vacancy.Holders + promise.Places, promised: promise.Own, lastUse: lastUse})
		}
	}

	slices.SortStableFunc(found, candidate.compare)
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

	p.wakeLater(other, turn)
	return true
}

// addPromises adds the members that p has promised to waiters before a turn, which belongs to the pool other.
func (p *pool) addPromises(byMember map[string]lockcore.Promise, other *pool, turn *lockcore.Turn) {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	found := p.shard.Table.AddPromises(byMember, p.name, turn)
	if found && other != p {
		p.wakeLater(other, turn)
	}
}

// wakeLater wakes the pool of a waiting turn when the queue of p changes. The caller holds the mutex of p's shard.
func (p *pool) wakeLater(other *pool, turn *lockcore.Turn) {
	if turn.Queued != lockcore.Never && !slices.Contains(p.yielding, other) && len(p.yielding) < maxOverlaps {
		p.yielding = append(p.yielding, other) // Housekeep wakes those that do not fit.
	}
}
