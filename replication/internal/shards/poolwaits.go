package shards

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// supply is the state of the members that a waiter has listed.
type supply struct {
	members []lockcore.Member
	// free counts the members that have room.
	free int
	// holder is the oldest holder of the other members. rival is a waiter of another queue that goes first
	// at a free member. Both may be nil.
	holder, rival *Blocker
}

// supplyFor reads the members of a pool for a waiter of the given age.
func (set *Set) supplyFor(name string, d *lockcore.Demand, age time.Duration) *supply {
	found := &supply{members: d.Members}
	asked := map[string]bool{name: true}
	for _, m := range d.Members {
		if m.Excluded {
			continue
		}

		b, pools := set.blockerAt(m.Key, m.Limit)
		if b != nil && !b.IsWaiter() {
			if found.holder == nil || b.Age > found.holder.Age {
				found.holder = b
			}
			continue
		}

		found.free++
		found.rival = cmp.Or(found.rival, b)
		for _, other := range pools {
			if found.rival != nil || asked[string(other.name)] {
				continue
			}
			asked[string(other.name)] = true
			if first, _ := set.blockerAt(other.name, lockcore.Exclusive); first.IsWaiter() && first.Age > age {
				found.rival = first
			}
		}
	}
	return found
}

// blockerAt returns what keeps a newcomer from a key, or nil, and the pools that wait for the key.
func (set *Set) blockerAt(key []byte, limit lockcore.Limit) (b *Blocker, pools []*pool) {
	s := set.Of(key)
	s.read(func(t *lockcore.Table, at lockcore.Instant) {
		if o, ok := t.Obstacle(at, key, limit); ok {
			b = blockerOf(key, &o)
		}
		pools = s.watchers[string(key)]
	})
	return b, pools
}

// covers reports whether a demand lists the members that s describes. s may be nil.
func (s *supply) covers(d *lockcore.Demand) bool {
	return s != nil && slices.EqualFunc(s.members, d.Members, func(a, b lockcore.Member) bool {
		return a.Limit == b.Limit && a.Excluded == b.Excluded && bytes.Equal(a.Key, b.Key)
	})
}

// blocker returns what keeps a waiter from take members, or nil. ahead is the first waiter of its queue,
// or nil for that waiter itself.
func (s *supply) blocker(take int, ahead *Blocker) *Blocker {
	cause := cmp.Or(ahead, s.rival)
	if s.free < take {
		cause = s.holder
	}
	if cause == nil {
		return nil
	}

	b := *cause
	b.Free = s.free
	return &b
}

// survey is the state of a pool with waiters, a moment ago. It does not change.
type survey struct {
	*supply
	// idleBehind is the waiter that has kept others from free members since idleSince, or nil.
	idleBehind *Waiter
	idleSince  lockcore.Instant
}

const (
	// maxSurveyed is how many waiters of a pool a survey compares with the free members.
	maxSurveyed = 100
	// idleAfter is how long a pool must idle to be listed. It exceeds the time of an unanswered offer.
	idleAfter = 5 * time.Second
)

// survey renews the survey of a pool. The caller holds no shard's mutex.
func (ps *Pools) survey(p *pool) {
	var turn lockcore.Turn
	now, name := ps.set.env.Now(), string(p.name)
	p.shard.read(func(t *lockcore.Table, at lockcore.Instant) { turn, _ = t.FirstTurn(at, p.name) })

	if turn.Demand == nil || turn.Offers > 0 { // A pool that is serving its waiters does not idle.
		p.survey.Store(nil)
		return
	}

	last := p.survey.Load()
	s := &survey{supply: ps.set.supplyFor(name, turn.Demand, turn.Waited), idleSince: now}
	if s.free > 0 {
		s.idleBehind = ps.idleBehind(name)
	}
	if last.idles() && s.idles() && last.idleBehind.ID == s.idleBehind.ID {
		s.idleSince = last.idleSince
	}
	p.survey.Store(s)
}

func (s *survey) idles() bool { return s != nil && s.idleBehind != nil }

// idleBehind returns the waiter, of this pool or an overlapping one, that keeps one of the pool's waiters
// from free members. It returns nil if there is none.
func (ps *Pools) idleBehind(name string) *Waiter {
	_, queue := ps.set.Queue(name, maxSurveyed)
	i := slices.IndexFunc(queue, func(w Waiter) bool { return !w.Away && w.Blocker.IsWaiter() })
	if i < 0 || queue[i].Blocker.Claim.Take == 0 { // A waiter for a single member drains it on purpose.
		return nil
	}

	first, _ := ps.set.WaiterOf(queue[i].Blocker.Claim.Key, &queue[i].Blocker.Who)
	return first
}

// IdlePool is a pool whose free members would serve a waiter, if an earlier one did not need more.
type IdlePool struct {
	Name string
	// Free counts the members that have room.
	Free, Waiters int
	Lasted        time.Duration
	// First is the waiter that the others may not pass. It may wait for an overlapping pool.
	First Waiter
}

// Idle returns the pools that have idled for some seconds, by name. Unless may is nil, it must include every
// member of a pool.
func (ps *Pools) Idle(may KeyFilter) (idle []IdlePool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	now := ps.set.env.Now()
	for name, p := range ps.byName {
		s := p.survey.Load()
		if s.idles() && now.Since(s.idleSince) >= idleAfter && p.isWithin(may) {
			idle = append(idle, IdlePool{Name: name, Free: s.free, Waiters: p.waiters(), Lasted: now.Since(s.idleSince), First: *s.idleBehind})
		}
	}
	slices.SortFunc(idle, func(a, b IdlePool) int { return cmp.Compare(a.Name, b.Name) })
	return idle
}
