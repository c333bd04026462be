package lockcore

import (
	"bytes"
	"cmp"
	"slices"
	"time"
)

// The methods in this file only read the table, and fire no deadlines. Each call does a bounded
// amount of work, so that the caller can serve requests between calls.

// Seen describes a key that has a holder or waiters.
type Seen struct {
	// Held describes the holder with the greatest token. It has no token or owner if the key is
	// free, which happens when all waiters are disconnected.
	Held
	// Holders is the number of holders.
	Holders int
	// Waiters includes disconnected waiters. Waited is how long the oldest waiter has waited.
	Waiters int
	Waited  time.Duration
}

// Held returns how many keys are held.
func (t *Table) Held() int { return t.Leases() - t.shares + len(t.groups.m) }

// Leases returns how many holders all keys have together.
func (t *Table) Leases() int { return t.holders }

// Waiting returns how many acquires wait.
func (t *Table) Waiting() int { return t.waiters }

// Shared returns how many holders and waiters are not exclusive.
func (t *Table) Shared() int { return t.shares + t.sharedWaiters }

// Holders describes up to limit holders of a key, from the smallest token up. The results are valid
// until the table changes.
func (t *Table) Holders(now Instant, key []byte, limit int) []Held {
	return t.HoldersAfter(now, key, 0, limit)
}

// HoldersAfter is like [Table.Holders] for the tokens above after.
func (t *Table) HoldersAfter(now Instant, key []byte, after uint64, limit int) (holders []Held) {
	l := t.locks.find(key)
	for h := t.holderAfter(l, after); h != nil && len(holders) < limit; h = t.holderAfter(l, h.token) {
		holders = append(holders, t.describeHolder(now, h))
	}
	return holders
}

// VisitHolders calls visit for each holder of a key, from the smallest token up, until it returns false. It
// copies nothing, and does nothing if the key has more than limit holders.
func (t *Table) VisitHolders(now Instant, key []byte, limit int, visit func(token uint64, owner *Owner, age time.Duration) bool) {
	l := t.locks.find(key)
	if l == nil || !l.held() || t.holderCount(l) > limit {
		return
	}

	visitSlot := func(h *lock) bool { return visit(h.token, t.locks.owner(h), t.ageTime(now).Since(h.granted)) }
	if l.hasGroup() {
		t.group(l).visitSlots(visitSlot)
	} else {
		visitSlot(l)
	}
}

// Glance describes the longest-standing holder of a key, and counts its holders and waiters. Unlike
// [Table.Look], it visits no waiter.
func (t *Table) Glance(now Instant, key []byte) (oldest Held, holders, waiters int) {
	l := t.locks.find(key)
	if l == nil {
		return Held{}, 0, 0
	}
	if l.held() {
		oldest, holders = t.describeHolder(now, t.holderAfter(l, 0)), t.holderCount(l)
	}
	return oldest, holders, t.waitersFor(l)
}

// Rank returns the place of a token among the holders of a key, from 1 for the smallest token. It returns 0 if
// the token does not hold the key.
func (t *Table) Rank(key []byte, token uint64) int {
	switch l := t.locks.find(key); {
	case t.holderByToken(l, token) == nil:
		return 0
	case l.hasGroup():
		return t.group(l).countUpTo(token)
	default:
		return 1
	}
}

// WaiterAhead describes the first waiter in line, if the key's holders would tolerate a newcomer with
// the limit. That waiter, and no holder, then keeps the newcomer from the key.
func (t *Table) WaiterAhead(now Instant, key []byte, limit Limit) (ahead Waiting, ok bool) {
	l := t.locks.find(key)
	if l == nil || !limit.Shared() || !t.hasRoom(l, limit) || t.waitersInLine(l) == 0 {
		return Waiting{}, false
	}
	return t.describeWaiter(now, t.queue(l).front()), true
}

// Look describes a key and up to limit of its waiters, in order of arrival. ok is false if the key
// has no holder or waiter. The results are valid until the table changes.
func (t *Table) Look(now Instant, key []byte, limit int) (seen Seen, queue []Waiting, ok bool) {
	l := t.locks.find(key)
	if l == nil {
		return Seen{}, nil, false
	}
	if l.hasWaiters() && limit > 0 {
		for _, w := range t.queue(l).head(limit) {
			queue = append(queue, t.describeWaiter(now, w))
		}
	}
	return t.describe(now, l), queue, true
}

func (t *Table) describe(now Instant, l *lock) Seen {
	s := Seen{Held: Held{Key: t.key(l)}}
	if l.held() {
		s.Held, s.Holders = t.describeHolder(now, t.holderByToken(l, l.token)), t.holderCount(l)
	}
	if l.hasWaiters() {
		s.Waiters, s.Waited = t.queue(l).size(), t.ageTime(now).Since(t.queue(l).since())
	}
	return s
}

// Place is a cursor for [Table.Scan]. It is valid only for the table that returned it.
type Place uint64

// End is the place after all keys.
const End Place = 1 << 32

// PlaceOf returns the place of a key, whether or not it is in the table. Keys can share a place.
func (t *Table) PlaceOf(key []byte) Place { return Place(hashOf(t.locks.sum(key))) }

// scanBudget is roughly how many index slots, or waiters, one call visits.
const scanBudget = 512

// Scan calls visit for a batch of keys that wants accepts, starting at from, and returns the place of
// the next batch. A scan that continues to [End] visits exactly once each key that stayed in the
// table throughout. Keys are ordered by place, then by their bytes. The values passed to visit are
// valid until the table changes.
func (t *Table) Scan(now Instant, from Place, wants func(key []byte, held, waited bool) bool, visit func(*Seen)) (next Place) {
	found, next := t.locks.scan(from, func(l *lock) bool { return wants(t.key(l), l.held(), l.hasWaiters()) })
	left := scanBudget
	for i, l := range found {
		if left <= 0 {
			if place := t.PlaceOf(t.key(l)); place > t.PlaceOf(t.key(found[i-1])) {
				return place
			}
		}
		left -= t.describeCost(l)
		s := t.describe(now, l)
		visit(&s)
	}
	return next
}

// ScanKeys is like [Table.Scan] for all keys. It is cheaper, because it neither orders nor describes
// them.
func (t *Table) ScanKeys(from Place, visit func(key []byte, held bool, waiters int)) (next Place) {
	_, next = t.locks.scan(from, func(l *lock) bool {
		visit(t.key(l), l.held(), t.waitersFor(l))
		return false
	})
	return next
}

// describeCost returns the work that describe does. It walks the skipped waiters, which on a
// standby are all of them.
func (t *Table) describeCost(l *lock) int {
	if !l.hasWaiters() {
		return 1
	}
	return 1 + t.queue(l).skipped
}

// scan returns the wanted locks of about scanBudget slots, in hash order from first. It reads the
// last run to its end, because a lock can be anywhere in the run after its home slot.
func (x *index) scan(first Place, wants func(l *lock) bool) (found []*lock, next Place) {
	type entry struct {
		hash uint32
		lock *lock
	}
	next = min(End, first+max(1, Place(uint64(End)*scanBudget/uint64(x.slots))))
	if first >= End {
		return nil, End
	}
	home, last := x.home(uint32(first)), x.home(uint32(next-1))
	var entries []entry
	for i, n := home, 0; n < x.slots && (n <= last-home || x.slot(i).id != 0); i, n = x.after(i), n+1 {
		s := x.slot(i)
		if hash := Place(s.hash); s.id == 0 || hash < first || hash >= next {
			continue
		}
		if l := x.at(s.id); wants(l) {
			entries = append(entries, entry{s.hash, l})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.hash, b.hash), bytes.Compare(x.key(a.lock), x.key(b.lock)))
	})
	for _, e := range entries {
		found = append(found, e.lock)
	}
	return found, next
}

// Contended calls visit for a batch of keys that have waiters. Start with from = -1 and continue with
// next until it is -1 again. That visits at least once each key that had waiters throughout.
//
// It sees no candidates, because they stand by on purpose. So it leaves them out of Waiters and Waited, and
// skips a key that has no other waiter.
func (t *Table) Contended(now Instant, from int, visit func(*Seen)) (next int) {
	// Walk backwards. Removing a queue moves the last one into its place, and that one has already
	// been visited.
	last := len(t.queues) - 1
	if from >= 0 {
		last = min(from, last)
	}
	for left := scanBudget; last >= 0 && left > 0; last-- {
		q := t.queues[last]
		left -= t.describeCost(q.lock)
		s := t.describe(now, q.lock)
		if q.hadCandidate {
			left -= q.size()
			waiters, since := q.count(func(w *waiter) bool { return !t.isCandidate(now, w) })
			if waiters == 0 {
				continue
			}
			s.Waiters, s.Waited = waiters, t.ageTime(now).Since(since)
		}
		visit(&s)
	}
	return last
}

// pagesPerBatch is how many pages one call of HeldBy reads.
const pagesPerBatch = 16

// HeldBy visits the key of each holder whose owner is wanted, for a batch of holders. Start with from = 0
// and continue with next until it is -1. It reads only the pages that have such an owner.
func (t *Table) HeldBy(from int, wants func(*Owner) bool, visit func(key []byte)) (next int) {
	s := &t.locks.slab
	for next = from; next < min(from+pagesPerBatch, len(s.pages)); next++ {
		p := s.pages[next]
		if p == nil {
			continue
		}
		var wanted [perPage]bool
		for i, owner := range p.owners {
			wanted[i] = owner != nil && wants(owner)
		}
		if !slices.Contains(wanted[:], true) {
			continue
		}
		for at := range p.leased.all {
			if l := &p.locks[at]; wanted[l.owner] {
				visit(s.key(l))
			}
		}
	}
	if next >= len(s.pages) {
		return -1
	}
	return next
}
