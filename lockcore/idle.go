package lockcore

// idleSlots is how many unused locks a table keeps. Locking the same keys repeatedly then costs one
// index lookup and no allocation.
const idleSlots = 256

// idleRing holds the most recently released locks. They have no holder or waiter and are charged to
// no quota. An idle lock's place is its slot.
type idleRing struct {
	slots [idleSlots]*lock
	next  int
}

// add inserts a lock and returns the lock that it evicts, or nil.
func (r *idleRing) add(l *lock) (evicted *lock) {
	evicted = r.slots[r.next]
	r.slots[r.next] = l
	l.place = int32(r.next)
	r.next = (r.next + 1) % idleSlots
	return evicted
}

func (r *idleRing) remove(l *lock) {
	r.slots[l.place] = nil
	l.place = unplaced
}

func (t *Table) idleIfUnused(l *lock) {
	if l.unused() {
		t.makeIdle(l)
	}
}

// makeIdle returns an unused lock's quota and puts the lock in the idle ring.
func (t *Table) makeIdle(l *lock) {
	t.quota.Return()
	if evicted := t.idle.add(l); evicted != nil {
		t.forget(evicted)
	}
	if t.locks.sparse(t.shares) && !t.locks.inNextPage(l) {
		// Do not let idle locks keep nearly empty pages alive.
		t.idle.remove(l)
		t.forget(l)
	}
}

// forget removes an idle lock from the index. Effects may still point at its key, so its slot is
// freed only by the next call.
func (t *Table) forget(l *lock) {
	t.lastTokens.add(t.locks.sum(t.key(l)), l.past())
	t.locks.remove(l)
	t.forgotten = append(t.forgotten, l)
}
