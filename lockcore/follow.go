package lockcore

import (
	"slices"
	"time"
)

// This file has the calls that a cluster needs: replaying decisions on a standby, changing roles,
// and merging the locks of two active nodes.

// endlessGrace is the grace deadline of a standby's waiters. It differs from Never, which marks a
// connected waiter.
const endlessGrace = Never - 1

// FollowGrant replays a grant. It replaces any previous holder.
func (t *Table) FollowGrant(now Instant, h *Held) error {
	if !h.valid() {
		return ErrBadSnapshot
	}
	l := t.useKey(h.Key)
	if l.held() {
		t.free(l)
	}
	t.restoreHolder(now, l, h)
	if w := t.findWaiter(l, h.Owner, h.Tag); w != nil {
		t.dequeue(w)
	}
	return nil
}

// restoreHolder makes h the holder of a free lock, with its existing token.
func (t *Table) restoreHolder(now Instant, l *lock, h *Held) {
	t.forceKey(h.Owner, h.Key)
	t.locks.setOwner(l, h.Owner)
	l.token, l.tag = h.Token, h.Tag
	l.lease, l.granted = h.Lease, now-Instant(h.Age)
	t.setLeaseEnd(l, now.Add(h.Left))
}

// FollowKeep replays a renewal. lease is the full length and left the remaining time.
func (t *Table) FollowKeep(now Instant, key []byte, token uint64, lease, left time.Duration) error {
	if lease <= 0 || left < 0 {
		return ErrBadSnapshot
	}
	if l := t.locks.find(key); l.checkToken(token) == 0 {
		l.lease = lease
		t.setLeaseEnd(l, now.Add(left))
	}
	return nil
}

// FollowRelease replays a release or an expiry.
func (t *Table) FollowRelease(key []byte, token uint64) {
	t.resetEffects()
	l := t.locks.find(key)
	if l.checkToken(token) != 0 {
		return
	}
	t.free(l)
	if !l.hasWaiters() {
		t.makeIdle(l)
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
	waiting.lease, waiting.waitEnd = w.Lease, now.Add(w.Left)
	t.setWaitDeadline(waiting)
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
	l := t.locks.find(key)
	switch {
	case l == nil:
		l = t.addLock(key)
		t.quota.Force()
	case !l.held() && !l.hasWaiters():
		t.idle.remove(l)
		t.quota.Force()
	}
	return l
}

// Clear empties the table, for example before it loads a snapshot.
func (t *Table) Clear() {
	limits := t.limits
	t.returnAll()
	if t.limits.Memory != nil {
		t.limits.Memory.Use(-int(t.lockMemory), -int(t.waiterMemory))
	}
	*t = *NewTable(t.tokens, t.quota, limits)
}

// Promote prepares a standby's table for commands. Every waiter gets a grace period to reconnect.
func (t *Table) Promote(now Instant) {
	for _, w := range t.allWaiters() {
		w.graceEnd = t.graceEnd(now)
		t.setWaitDeadline(w)
	}
}

// Prolong extends every lease to at least floor(full length) from now. Call it after a time in
// which holders could not renew. It returns Kept effects without a connection.
func (t *Table) Prolong(now Instant, floor func(lease time.Duration) time.Duration) []Effect {
	t.resetEffects()
	short := make([]*lock, 0, len(t.leases.heap))
	for i := range t.leases.heap {
		d := &t.leases.heap[i]
		if l := t.locks.at(d.item); d.at < now.Add(floor(l.lease)) {
			short = append(short, l)
		}
	}
	for _, l := range short {
		left := floor(l.lease)
		t.setLeaseEnd(l, now.Add(left))
		t.emit(Effect{Kind: Kept, Key: t.key(l), Token: l.token, Lease: left, Term: l.lease})
	}
	return t.effects
}

// Demote turns the table into a standby's. Resendable waiters become disconnected, and the others
// end with Redirected.
func (t *Table) Demote(now Instant) []Effect {
	t.resetEffects()
	for _, w := range t.allWaiters() {
		if !resendable(w.owner, w.tag) {
			t.reply(w, Effect{
				Kind: Redirected, Tag: w.tag, Owner: w.owner, Acquire: w.tag, Key: t.key(w.lock),
				Lease: w.lease, Wait: w.waitEnd.Until(now),
			})
			t.dequeue(w)
			continue
		}
		for w.targets != nil {
			t.dropTarget(w.targets)
		}
		if !w.disconnected() {
			t.queue(w.lock).disconnect(w)
		}
		w.graceEnd = endlessGrace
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

// Merge adds a lock that another node granted while both were active. If the key was granted here
// too, the greater token wins, as it would at a resource that checks tokens. The losing holder
// finds out with its next request.
//
// The greater token wins even if it was already released. Both grants may belong to the same resent
// acquire, whose client would never release the other one.
func (t *Table) Merge(now Instant, h *Held) ([]Effect, error) {
	if !h.valid() {
		return nil, ErrBadSnapshot
	}
	t.begin(now)
	if h.Left == 0 || t.lastToken(h.Key) >= h.Token {
		t.rejectRemote(h)
		return t.effects, nil
	}
	l := t.useKey(h.Key)
	if l.held() {
		t.evictHolder(l, h)
	}
	t.restoreHolder(now, l, h)
	granted := t.grantEffect(l, nil)
	granted.Lease = h.Left
	if w := t.findWaiter(l, h.Owner, h.Tag); w != nil {
		t.reply(w, granted)
		t.dequeue(w)
	} else {
		t.emit(granted)
	}
	return t.effects, nil
}

// Reject is like Merge for a lock that loses whatever its token, because the key was granted here
// after it.
func (t *Table) Reject(now Instant, h *Held) []Effect {
	t.begin(now)
	t.rejectRemote(h)
	return t.effects
}

// rejectRemote emits the conflict for another node's lock that has lost. There is no conflict if
// that lock has expired, or if both nodes granted the key to the same acquire.
func (t *Table) rejectRemote(h *Held) {
	last := t.lastToken(h.Key)
	if h.Left == 0 || last == h.Token {
		return
	}
	conflict := Effect{Kind: Conflicted, Key: h.Key, Token: last, Lost: h}
	if l := t.locks.find(h.Key); l != nil && l.held() {
		if t.sameHolder(l, h.Owner, h.Tag) {
			return
		}
		conflict.Owner = t.locks.owner(l)
	}
	t.emit(conflict)
}

// evictHolder frees a lock that has lost to another node's, and emits the conflict.
func (t *Table) evictHolder(l *lock, h *Held) {
	if !t.sameHolder(l, h.Owner, h.Tag) {
		lost := &Held{Key: h.Key, Token: l.token, Owner: t.locks.owner(l), Tag: l.tag}
		t.emit(Effect{Kind: Conflicted, Key: h.Key, Token: h.Token, Owner: h.Owner, Lost: lost})
	}
	t.free(l)
}
