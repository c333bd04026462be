package lockcore

import (
	"slices"
	"time"
)

// A table remembers its last maxRemovals removed waiters, each for removalMemory. A client that was
// disconnected or had an offer has missed the refusal, and its resend must not count as a new acquire.
const (
	maxRemovals   = 128
	removalMemory = time.Minute
)

type removal struct {
	key   string
	owner *Owner
	tag   uint64
	until Instant
}

// Remove refuses the waiter with this [InQueue.ID], and reports whether there was one. The waiters that
// it has blocked are granted.
func (t *Table) Remove(now Instant, key []byte, id string) (effects []Effect, found bool) {
	t.begin(now)
	w, _ := t.searchQueue(key, func(w *waiter) bool { return w.id() == id })
	if w == nil {
		return t.effects, false
	}

	if len(t.removals) == maxRemovals {
		t.removals = t.removals[1:]
	}
	t.removals = append(t.removals, removal{string(key), w.owner, w.tag, now.Add(removalMemory)})

	l := t.lockOf(w)
	t.emit(t.withdrawal(now, w))
	t.reply(w, Effect{Kind: Refused, Op: OpAcquire, Refusal: Removed, Tag: w.tag, Acquire: w.tag, Key: t.key(l), Limit: w.limit})
	t.dequeue(w)
	t.grantWaiters(now, l)
	return t.effects, true
}

// withdrawal returns the effect for a waiter that is cancelled or removed.
func (t *Table) withdrawal(now Instant, w *waiter) Effect {
	return Effect{
		Kind: Withdrawn, Owner: w.owner, Acquire: w.tag, Key: t.key(t.lockOf(w)), Limit: t.wantedLimit(w),
		Age: t.ageTime(now).Since(w.queued), Take: t.takeOf(w), Planned: t.isCandidate(now, w),
	}
}

// WasRemoved reports whether an acquire is the resend of a waiter that was recently removed.
func (t *Table) WasRemoved(now Instant, a *Acquire) bool {
	return a.Tag != 0 && slices.ContainsFunc(t.recentRemovals(now), func(r removal) bool {
		return r.tag == a.Tag && r.key == string(a.Key) && sameClient(r.owner, a.Owner)
	})
}

// HasRemoved reports whether any waiter that a named client had for a key was recently removed.
func (t *Table) HasRemoved(now Instant, key []byte, client *Owner) bool {
	return slices.ContainsFunc(t.recentRemovals(now), func(r removal) bool {
		return r.key == string(key) && sameClient(r.owner, client)
	})
}

// recentRemovals forgets the old removals, and returns the others.
func (t *Table) recentRemovals(now Instant) []removal {
	for len(t.removals) > 0 && t.removals[0].until <= now {
		t.removals = t.removals[1:]
	}
	if len(t.removals) == 0 {
		t.removals = nil
	}
	return t.removals
}
