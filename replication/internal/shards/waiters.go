package shards

import (
	"errors"

	"github.com/caddylock/caddylock/lockcore"
)

// maxListedWaiters bounds the time for which Inspect blocks a shard.
const maxListedWaiters = 1000

// Inspect returns a key's lock and the head of its queue. It reports whether the key is in use.
func (set *Set) Inspect(key string) (lock Lock, queue []Waiter, ok bool) {
	lock, queue = set.Queue(key, maxListedWaiters)
	return lock, queue, lock.Key != ""
}

// Queue returns a key's lock and up to limit of its waiters.
func (set *Set) Queue(key string, limit int) (Lock, []Waiter) {
	return set.describe(key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.InQueue {
		return t.Queue(at, []byte(key), limit)
	})
}

// WaiterOf returns the first waiter that a named client has for a key, or nil, and the length of the queue.
func (set *Set) WaiterOf(key string, client *lockcore.Owner) (w *Waiter, waiters int) {
	return set.describeOne(key, func(t *lockcore.Table, at lockcore.Instant) (lockcore.InQueue, bool) {
		return t.WaiterOf(at, []byte(key), client)
	})
}

func (set *Set) describeOne(key string, find func(*lockcore.Table, lockcore.Instant) (lockcore.InQueue, bool)) (w *Waiter, waiters int) {
	lock, found := set.describe(key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.InQueue {
		if q, ok := find(t, at); ok {
			return []lockcore.InQueue{q}
		}
		return nil
	})
	if found == nil {
		return nil, 0
	}
	return &found[0], lock.Waiters
}

// describe returns a key's lock, and those of its waiters that choose returns. The caller holds no shard's
// mutex, because the members of a pool are in other shards.
func (set *Set) describe(key string, choose func(*lockcore.Table, lockcore.Instant) []lockcore.InQueue) (lock Lock, waiters []Waiter) {
	var demands []*lockcore.Demand
	set.Of([]byte(key)).read(func(t *lockcore.Table, at lockcore.Instant) {
		seen, _, _ := t.Look(at, []byte(key), 0)
		lock = lockOf(&seen)

		for _, q := range choose(t, at) {
			w := Waiter{
				ID: q.ID, Owner: q.Owner.Named(), Lease: q.Lease, Left: q.Left, Age: q.Age, Away: q.Away, Limit: q.Limit,
				Wait: Wait{Place: q.Place, Wants: Wants{Key: key, Limit: q.Limit}},
			}
			if o, ok := t.Obstacle(at, q.Key, q.Limit); ok && (o.Holders > 0 || !q.First) {
				w.Blocker = blockerOf(q.Key, &o)
			}
			waiters = append(waiters, w)
			demands = append(demands, q.Demand)
		}
	})

	var members *supply
	for i, d := range demands {
		if d == nil {
			continue
		}
		w := &waiters[i]
		if !members.covers(d) {
			members = set.supplyFor(key, d, w.Age)
		}
		w.Wants.Take = d.Take
		w.Blocker = members.blocker(d.Take, w.Blocker)
	}
	return lock, waiters
}

// ErrNotWaiting means that a queue has no waiter with the given ID.
var ErrNotWaiting = errors.New("no such waiter is in the queue; it may have been granted or given up")

// RemoveWaiter refuses a waiter on behalf of an operator, and returns it as it was. It calls record under
// the shard's mutex, before the observers see the grants that follow.
func (set *Set) RemoveWaiter(key, id string, by Operator, record func(*Waiter, Operator)) (Waiter, error) {
	// A pool's acquire takes its members before it leaves the queue, and must not be removed in between.
	set.Pools.mu.Lock()
	defer set.Pools.mu.Unlock()
	w, _ := set.describeOne(key, func(t *lockcore.Table, at lockcore.Instant) (lockcore.InQueue, bool) {
		return t.WaiterByID(at, []byte(key), id)
	})

	s := set.Of([]byte(key))
	at, mayDecide := s.Lock(set.env.Now())
	switch {
	case !mayDecide:
		s.Unlock()
		return Waiter{}, ErrNotDeciding
	case w == nil:
		s.Unlock()
		return Waiter{}, ErrNotWaiting
	}

	s.Publish(s.Table.Tick(at), Cause{}) // The operator has not caused what was due anyway.
	effects, found := s.Table.Remove(at, []byte(key), id)
	if !found {
		s.Commit(effects, Cause{})
		return Waiter{}, ErrNotWaiting
	}
	record(w, by)
	s.Commit(effects, Cause{ForcedBy: &by})
	return *w, nil
}
