package lockcore

import "time"

// Merge adds a holder that another node granted while both were active. If the key was granted here
// too, holders are kept from the greatest token down, as long as they tolerate each other. The first
// one that does not loses, and so do all below it, in whichever order they arrive. A losing holder
// finds out with its next request.
//
// A greater token wins even if it was already released, unless both holders are shared. Both grants
// may belong to the same resent acquire, whose client would never release the other one. A shared
// holder that was released here lately is not restored. The caller must filter out older releases.
//
// If h is kept, the last effect is its Granted. Waiters that now have room are granted by the next
// command or tick, because their new tokens would beat the holders that are still to be merged.
func (t *Table) Merge(now Instant, h *Held) ([]Effect, error) {
	if !h.valid() {
		return nil, ErrBadSnapshot
	}
	t.fireDeadlines(now, false)
	if t.needsNoMerge(h) {
		return t.effects, nil
	}
	past := t.pastOf(h.Key)
	if h.Token <= past.barrier {
		t.rejectRemote(h)
		return t.effects, nil
	}
	l := t.useKey(h.Key)
	t.evictBelow(l, h)
	if t.hasRoom(l, h.Limit) && (h.Limit.Shared() || h.Token > past.last) {
		t.adopt(now, l, h)
	} else {
		t.rejectRemote(h)
		l.setBarrier(h.Token)
		t.forgetIfUnused(l)
	}
	t.noteUnblocked(l)
	return t.effects, nil
}

// renewalSlack is how much later a lease can end in another copy without a renewal.
const renewalSlack = 100 * time.Millisecond

// MergeRenewal takes over the lease of a holder that this table has had too, and that another node may have
// renewed. The greater limit counts, and so does the later end, unless the lease is final here. A holder that
// has expired here lately gets its key back, or loses as in [Table.Merge]. Any other holder has no effects.
//
// It does not lose to a later grant that has expired too. That grant may never have reached its client,
// and the key would be free while its holder still works.
func (t *Table) MergeRenewal(now Instant, h *Held) []Effect {
	t.resetEffects()
	if !h.valid() || h.Left <= renewalSlack {
		return t.effects
	}

	l := t.locks.find(h.Key)
	holder := t.holderByToken(l, h.Token)
	switch {
	case holder != nil:
		t.extendLease(now, holder, h)
		t.mergeLimit(now, h)
	case t.outlivedSuccessor(l, h):
		lost := &Held{Key: h.Key, Token: t.pastOf(h.Key).lastExcluding(h.Limit), Owner: &Owner{}}
		t.emit(Effect{Kind: Conflicted, Key: h.Key, Token: h.Token, Owner: h.Owner, Limit: h.Limit.normal(), Lost: lost})
		t.adopt(now, t.useKey(h.Key), h)
	case t.expiredLast(l, h):
		t.adopt(now, t.useKey(h.Key), h)
	case t.expired.has(t.locks.sum(h.Key), h.Token):
		_, _ = t.Merge(now, h) // It fails only for an invalid holder.
	}
	return t.effects
}

// expiredLast reports whether the key is free, and h was its last holder and has expired. l may be nil.
func (t *Table) expiredLast(l *lock, h *Held) bool {
	if t.pastOf(h.Key).last != h.Token || l != nil && l.held() {
		return false
	}
	return t.hasExpired(h.Key, h.Token) && !t.shareWasReleased(h)
}

// outlivedSuccessor reports whether h has expired here, and only a later grant that has expired too stands
// in its way. l may be nil.
func (t *Table) outlivedSuccessor(l *lock, h *Held) bool {
	successor := t.pastOf(h.Key).lastExcluding(h.Limit)
	if successor <= h.Token || l != nil && t.obstacle(l, h) != nil {
		return false
	}
	return t.hasExpired(h.Key, h.Token) && t.hasExpired(h.Key, successor) && !t.shareWasReleased(h)
}

func (t *Table) extendLease(now Instant, holder *lock, h *Held) {
	if holder.lease.final() || h.Left-renewalSlack <= t.leaseEnd(holder).Until(now) {
		return
	}

	t.forgetShortening(holder)
	holder.lease = newFullLease(h.Lease, h.Final)
	t.setLeaseEnd(holder, now.Add(h.Left))
	t.emit(Effect{
		Kind: Kept, Key: t.key(holder), Token: h.Token, Limit: t.limitOf(holder),
		Lease: h.Left, Term: holder.lease.length(), Final: h.Final,
	})
}

// MergeRelease removes a holder that another node has released, if the token holds the key. Like
// Merge, it leaves the waiters to the next command or tick.
func (t *Table) MergeRelease(now Instant, key []byte, token uint64) []Effect {
	t.fireDeadlines(now, false)
	l := t.locks.find(key)
	if holder := t.holderByToken(l, token); holder != nil {
		t.emitAbout(Released, holder).Age = t.ageTime(now).Since(holder.granted)
		t.free(l, holder, byRelease)
		t.forgetIfUnused(l)
		t.noteUnblocked(l)
	}
	return t.effects
}

// needsNoMerge reports whether h has ended, or holds the key here with the same or a greater token.
func (t *Table) needsNoMerge(h *Held) bool {
	if h.Left == 0 || t.shareWasReleased(h) {
		return true
	}
	l := t.locks.find(h.Key)
	if l == nil {
		return false
	}
	if same := t.holderByAcquire(l, h.Owner, h.Tag); same != nil && same.token >= h.Token {
		return true
	}
	return t.holderByToken(l, h.Token) != nil
}

// evictBelow removes an earlier grant to h's acquire. Then it removes holders with smaller tokens,
// from the smallest up, until there is room for h.
func (t *Table) evictBelow(l *lock, h *Held) {
	if same := t.holderByAcquire(l, h.Owner, h.Tag); same != nil {
		t.evict(l, same)
	}
	for !t.hasRoom(l, h.Limit) {
		loser := t.holderAfter(l, 0)
		if loser.token > h.Token {
			return
		}
		lost := &Held{Key: h.Key, Token: loser.token, Owner: t.locks.owner(loser), Tag: loser.tag, Limit: t.limitOf(loser)}
		t.emit(Effect{Kind: Conflicted, Key: h.Key, Token: h.Token, Owner: h.Owner, Limit: h.Limit.normal(), Lost: lost})
		t.evict(l, loser)
		l.setBarrier(lost.Token)
	}
}

func (t *Table) evict(l, holder *lock) {
	if holder.isShare() {
		t.emitAbout(Evicted, holder)
	}
	t.free(l, holder, byEviction)
}

// adopt makes h a holder. If its acquire waits here, that is the answer.
func (t *Table) adopt(now Instant, l *lock, h *Held) {
	holder, w := t.restoreHolder(now, l, h), t.findWaiter(l, h.Owner, h.Tag)
	if w != nil && w.limit != h.Limit.normal() {
		t.refuseWaiter(w, OtherLimit)
		w = nil
	}
	e := t.emitAbout(Granted, holder)
	e.Tag, e.Lease = h.Tag, h.Left
	e.Term, e.Final = holder.lease.length(), holder.lease.final()
	if w != nil {
		t.address(w)
		t.dequeue(w)
	}
}

// rejectRemote emits the conflict for another node's holder that has lost. There is no conflict if
// it was the last holder here, or if both nodes granted the key to the same acquire.
func (t *Table) rejectRemote(h *Held) {
	last := t.pastOf(h.Key).last
	l := t.locks.find(h.Key)
	if last == h.Token || l != nil && t.holderByAcquire(l, h.Owner, h.Tag) != nil {
		return
	}
	conflict := Effect{Kind: Conflicted, Key: h.Key, Token: last, Lost: h}
	if winner := t.holderByToken(l, last); winner != nil {
		conflict.Owner, conflict.Limit = t.locks.owner(winner), t.limitOf(winner)
	}
	t.emit(conflict)
}
