package lockcore

import (
	"cmp"
	"slices"
	"time"
)

// This file has the calls that a cluster needs: replaying decisions on a standby, and changing
// roles.

// endlessGrace is the grace deadline of a standby's waiters. It differs from Never, which marks a
// connected waiter.
const endlessGrace = Never - 1

// FollowGrant replays a grant. It replaces any holders that leave no room for it, oldest first.
func (t *Table) FollowGrant(now Instant, h *Held) error {
	if !h.valid() {
		return ErrBadSnapshot
	}
	l := t.useKey(h.Key)
	if same := t.holderByToken(l, h.Token); same != nil && h.Age == 0 {
		// The holder has raised its limit. It keeps its age, by which a merge tells that it has renewed.
		h = new(*h)
		h.Age = t.ageTime(now).Since(same.granted)
	}

	for old := t.obstacle(l, h); old != nil; old = t.obstacle(l, h) {
		t.free(l, old, byEviction)
	}
	t.restoreHolder(now, l, h)
	if w := t.findWaiter(l, h.Owner, h.Tag); w != nil {
		t.dequeue(w)
	}
	return nil
}

// restoreHolder makes h a holder of a lock that has room, with its existing token.
func (t *Table) restoreHolder(now Instant, l *lock, h *Held) *lock {
	if h.Limit.Shared() && l.past().barrier == h.Token {
		l.setBarrier(h.Token - 1) // h was exclusive before it raised its limit, and must not lose a merge to itself.
	}

	t.forceKey(l, h)
	holder := t.addHolder(l, h.Owner, h.Tag, h.Token, h.Limit, now.Add(h.Left))
	holder.lease, holder.granted = newFullLease(h.Lease, h.Final), t.ageTime(now)-Instant(h.Age)
	if t.monitoredSums != nil && t.monitoredSums.mayHave(t.locks.sumOf(l)) {
		t.noteGrant(holder)
	}
	return holder
}

// obstacle returns a holder that cannot hold the lock together with h, or nil.
func (t *Table) obstacle(l *lock, h *Held) *lock {
	if !l.held() {
		return nil
	}
	same := cmp.Or(t.holderByToken(l, h.Token), t.holderByAcquire(l, h.Owner, h.Tag))
	if same != nil || t.hasRoom(l, h.Limit) {
		return same
	}
	return t.holderAfter(l, 0)
}

// FollowKeep replays a renewal. lease is the full length and left the remaining time.
func (t *Table) FollowKeep(now Instant, key []byte, token uint64, lease, left time.Duration) error {
	if lease <= 0 || left < 0 {
		return ErrBadSnapshot
	}
	if holder := t.holderByToken(t.locks.find(key), token); holder != nil {
		holder.lease = fullLease(lease)
		t.forgetShortening(holder)
		t.setLeaseEnd(holder, now.Add(left))
	}
	return nil
}

// FollowFinalKeep is like [Table.FollowKeep] for a renewal with [Keep.Final].
func (t *Table) FollowFinalKeep(now Instant, key []byte, token uint64, lease, left time.Duration) error {
	if lease <= 0 {
		return ErrBadSnapshot
	}
	return t.FollowKeep(now, key, token, newFullLease(lease, true).length(), left)
}

// FollowRelease replays a release, an expiry or an eviction.
func (t *Table) FollowRelease(key []byte, token uint64) {
	t.resetEffects()
	l := t.locks.find(key)
	if holder := t.holderByToken(l, token); holder != nil {
		t.free(l, holder, byRelease)
		t.forgetIfUnused(l)
	}
}

// FollowQueue adds a waiter to the end of the queue, or updates its lease and wait.
func (t *Table) FollowQueue(now Instant, w *Waiting) error {
	if !w.valid() {
		return ErrBadSnapshot
	}
	l := t.useKey(w.Key)
	waiting := t.findWaiter(l, w.Owner, w.Tag)
	if waiting == nil {
		waiting = t.restoreWaiter(now, l, w, endlessGrace)
	}
	waiting.lease, waiting.graceEnd = w.Lease, endlessGrace
	t.setWait(now, waiting, w.Left)
	return nil
}

// FollowLeave removes a waiter.
func (t *Table) FollowLeave(key []byte, owner *Owner, tag uint64) {
	t.resetEffects()
	l := t.locks.find(key)
	if l == nil {
		return
	}
	if w := t.findWaiter(l, owner, tag); w != nil {
		t.dequeue(w)
	}
}

// useKey returns the key's lock and charges the quota for it if it was unused, even past the limit.
// The caller must give the lock a holder or a waiter.
func (t *Table) useKey(key []byte) *lock {
	sum := t.locks.sum(key)
	if l := t.locks.lookUp(key, sum); l != nil {
		return l
	}
	t.quota.Force()
	return t.addLock(key, sum)
}

// Clear empties the table, for example before it loads a snapshot.
func (t *Table) Clear() {
	limits, monitored := t.limits, t.monitored
	t.returnAll()
	if t.limits.Memory != nil {
		t.limits.Memory.Use(-int(t.lockMemory), -int(t.waiterMemory))
	}
	*t = *NewTable(t.tokens, t.quota, limits)
	for _, m := range monitored {
		t.addMonitored(monitoredKey{key: m.key})
	}
}

// Promote prepares a standby's table for commands. Every waiter gets a grace period to reconnect, and
// is skipped meanwhile.
func (t *Table) Promote(now Instant) {
	for _, w := range t.allWaiters() {
		w.graceEnd = t.graceEnd(now)
		t.setWaitDeadline(w)
	}
}

// PromoteInOrder is like Promote, but the waiters are awaited. A waiter that was already disconnected
// at [Table.Demote], and has not been resent since, gets no new grace period. So a dead one cannot
// block its key through a series of handoffs.
func (t *Table) PromoteInOrder(now Instant) {
	for _, w := range t.allWaiters() {
		if !t.demoted || w.graceEnd > t.graceEnd(now) {
			w.graceEnd = t.graceEnd(now)
		}
		t.queue(t.lockOf(w)).putInLine(w)
		t.setWaitDeadline(w)
	}
}

// Demote turns the table into a standby's. Resendable waiters become disconnected, and the others
// end with Redirected.
func (t *Table) Demote(now Instant) []Effect {
	t.resetEffects()
	t.unblocked, t.demoted = nil, true
	for _, w := range t.allWaiters() {
		if !resendable(w.owner, w.tag) {
			t.reply(w, Effect{
				Kind: Redirected, Tag: w.tag, Owner: w.owner, Acquire: w.tag, Key: t.key(t.lockOf(w)),
				Lease: w.lease, Wait: w.waitEnd.Until(now), Limit: w.limit,
			})
			t.dequeue(w)
			continue
		}
		for w.targets != nil {
			t.dropTarget(w.targets)
		}
		t.queue(t.lockOf(w)).skip(w)
		w.graceEnd = min(w.graceEnd, endlessGrace)
		t.setWaitDeadline(w)
	}
	return t.effects
}

// allWaiters returns the waiters of all keys in order of arrival.
func (t *Table) allWaiters() []*waiter {
	var all []*waiter
	for l := range t.locks.all {
		if l.hasWaiters() {
			all = append(all, t.queue(l).inOrder()...)
		}
	}
	slices.SortFunc(all, byArrival)
	return all
}
