package lockcore

import (
	"cmp"
	"slices"
	"time"
)

// The most holders and waiters of one key that [Table.Stalls] looks at. It takes the oldest.
const (
	maxStallHolders = 1000
	maxStallWaiters = 10_000
)

// Stall is a key that has not changed hands for a while, although acquires wait for it.
type Stall struct {
	Key []byte
	// Holders leaves out the holders that are done, because their locks end by themselves. Waiters has
	// the waiters in line, in order. A standby's copy has no line, so all its waiters count.
	Holders, Waiters []Claim
}

// Claim is a holder or a waiter of a [Stall].
type Claim struct {
	Owner *Owner
	Limit Limit
	// Candidate marks a waiter for which [Limits.IsCandidate] is true. It is listed and counted like any other,
	// because it blocks the waiters behind it, and because reading it takes as long.
	Candidate bool
	Age       time.Duration
}

// Stalls is like [Table.Contended] for the keys that have a holder and a waiter of at least minAge. It sees
// candidates, leaves out the younger waiters, and reuses s for each key. work counts the keys and claims that it read.
func (t *Table) Stalls(now Instant, from int, minAge time.Duration, s *Stall, visit func(*Stall)) (next, work int) {
	isCandidate := func(w *waiter) bool { return t.isCandidate(now, w) }
	ageTime := t.ageTime(now)
	next = len(t.queues) - 1
	if from >= 0 {
		next = min(from, next)
	}
	for ; next >= 0 && work < scanBudget; next-- {
		q := t.queues[next]
		work++
		if w := q.front(); !q.isCopy() && (w == nil || ageTime.Since(w.queued) < minAge) {
			continue
		}
		s.Holders = t.appendOldHolders(s.Holders[:0], q.lock, ageTime, minAge)
		if len(s.Holders) == 0 {
			continue
		}
		s.Key, s.Waiters = t.key(q.lock), q.appendOldWaiters(s.Waiters[:0], ageTime, minAge, isCandidate)
		work += len(s.Holders) + len(s.Waiters)
		if q.isCopy() {
			work += min(q.skipped, maxStallWaiters) - len(s.Waiters) // The young ones were read too.
		}
		if len(s.Waiters) > 0 {
			visit(s)
		}
	}
	return next, work
}

// isCopy reports whether the queue's waiters have their connections to another node.
func (q *queue) isCopy() bool {
	return q.inLine() == 0 && q.skipped > 0 && q.firstSkipped.graceEnd == endlessGrace
}

func (t *Table) appendOldHolders(claims []Claim, l *lock, now Instant, minAge time.Duration) []Claim {
	h := t.holderAfter(l, 0)
	for n := 0; n < maxStallHolders && h != nil && now.Since(h.granted) >= minAge; n++ {
		if !h.lease.final() {
			claims = append(claims, Claim{Owner: t.locks.owner(h), Limit: t.limitOf(h), Age: now.Since(h.granted)})
		}
		h = t.holderAfter(l, h.token)
	}
	return claims
}

func (q *queue) appendOldWaiters(claims []Claim, now Instant, minAge time.Duration, isCandidate func(*waiter) bool) []Claim {
	add := func(w *waiter) (old bool) {
		if old = now.Since(w.queued) >= minAge; old {
			claims = append(claims, Claim{w.owner, w.limit, isCandidate(w), now.Since(w.queued)})
		}
		return old
	}
	resumed := q.reconnected.heap[:min(len(q.reconnected.heap), maxStallWaiters)]
	for i := range resumed {
		add(resumed[i].item)
	}
	for w := q.first; w != nil && len(claims) < maxStallWaiters && add(w); {
		w = w.next
	}
	for w, n := q.firstSkipped, 0; q.isCopy() && w != nil && n < maxStallWaiters; w, n = w.next, n+1 {
		add(w)
	}
	if len(resumed) > 0 || q.isCopy() {
		slices.SortStableFunc(claims, func(a, b Claim) int { return cmp.Compare(b.Age, a.Age) })
	}
	return claims
}
