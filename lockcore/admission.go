package lockcore

// This file decides whether an acquire may join a queue.

// admitWaiter charges a new waiter of a lock. It returns 0 on success, or the limit that was reached.
func (t *Table) admitWaiter(l *lock, owner *Owner, d *Demand) Refusal {
	switch {
	case t.waitersFor(l) >= t.limits.MaxWaiters:
		t.shortages().QueueFull()
		return TooManyWaiters
	case !t.waiterFits(d.Bytes() + owner.noteBytes()):
		t.shortages().NoMemory(false)
		return TooManyWaiters
	case !t.limits.Counted:
	case d == nil && !t.couldHold(l, owner): // The holders of a pool are in other tables.
		return OwnKeys
	case t.hasItsPlaces(l, owner.Identity):
		return OwnPlaces
	}
	return t.takeWaiter(owner)
}

// maxSearchedHolders bounds the search for an identity among the holders of a key.
const maxSearchedHolders = 256

// couldHold reports whether the owner's account has room for the key, now or when a holder of the same
// identity leaves it. Any other waiter would block those behind it, only to be refused in the end.
func (t *Table) couldHold(l *lock, owner *Owner) bool {
	account, ok := owner.Account.(KeyLimiter)
	if !ok || !account.AtKeyLimit() {
		return true
	}
	holder := t.holderAfter(l, 0)
	for n := 0; holder != nil && n < maxSearchedHolders; n++ {
		if t.locks.owner(holder).Identity == owner.Identity {
			return true
		}
		holder = t.holderAfter(l, holder.token)
	}
	account.NoteRefusedKey()
	return false
}

// shareFactor is how many places an identity may have in a queue for each free one.
const shareFactor = 7

// hasItsPlaces reports whether an identity has its fair share of the key's queue. The last place is for
// an identity that has none, so even a short queue has room for another.
func (t *Table) hasItsPlaces(l *lock, identity string) bool {
	size := t.waitersFor(l)
	free := t.limits.MaxWaiters - size
	if size == 0 || free > 1 && size/shareFactor < free {
		return false
	}
	own := t.queue(l).placesOf(identity)
	return own > 0 && free == 1 || own/shareFactor >= free
}

// placesOf returns the number of an identity's waiters. Only a queue that was asked once counts them.
func (q *queue) placesOf(identity string) int {
	if q.places == nil {
		q.places = make(map[string]int)
		for _, w := range q.inOrder() {
			q.places[w.owner.Identity]++
		}
	}
	return q.places[identity]
}

func (q *queue) countPlace(owner *Owner, change int) {
	if q.places != nil {
		q.places[owner.Identity] += change
	}
}

// refuseLimit answers an acquire with WrongLimit that does not hold the key. l may be nil.
func (t *Table) refuseLimit(l *lock, a *Acquire) {
	if l != nil {
		if w := t.findWaiter(l, a.Owner, a.Tag); w != nil && w.limit == a.Limit.normal() {
			t.addTarget(w, a.Conn)
			t.refuseWaiter(w, WrongLimit)
			t.noteUnblocked(l)
			return
		}
	}
	t.emit(refuse(a, WrongLimit))
}
