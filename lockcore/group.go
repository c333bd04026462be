package lockcore

import "hash/maphash"

// The shared holders of a key are its group. Each takes a slab slot of its own, outside the index,
// so leases, renewals and owners work as they do for an exclusive holder.

// group returns the root of the lock's tree of holders, or nil.
func (t *Table) group(l *lock) *share { return t.groups.m[l] }

// lockOfShare returns the key's lock for the slot of a shared holder.
func (t *Table) lockOfShare(slot *lock) *lock { return t.locks.find(t.key(slot)) }

func (t *Table) limitOfShare(slot *lock) Limit {
	return t.group(t.lockOfShare(slot)).find(slot.token).limit
}

// newShareSlot returns an empty slot for a shared holder of l.
func (t *Table) newShareSlot(l *lock) *lock {
	slot := t.locks.alloc(t.key(l))
	slot.queue = inGroup
	return slot
}

// join adds a filled slot to the lock's group.
func (t *Table) join(l, slot *lock, limit Limit) {
	s := t.freeShares.get()
	s.slot, s.token, s.end, s.limit = slot, slot.token, t.leaseEnd(slot), limit
	s.priority = uint32(maphash.Comparable(t.locks.seed, s.token))
	if !l.hasGroup() {
		t.recallPast(l)
	}
	t.groups.set(l, t.group(l).with(s))
	t.shares++
	l.token, l.owner = max(l.token, s.token), groupOwner
	if owner := t.locks.owner(slot); resendable(owner, slot.tag) {
		t.sharedAcquires.set(idOf(l, owner, slot.tag), slot)
	}
	t.reportMemory()
}

// renewShare tells the group the new end of a lease.
func (t *Table) renewShare(slot *lock, end Instant) {
	l := t.lockOfShare(slot)
	rest, s := t.group(l).without(slot.token)
	s.end = end
	t.groups.set(l, rest.with(s))
}

// leave undoes join. The last holder leaves the lock free, and still charged to the node's quota.
func (t *Table) leave(l, slot *lock) {
	rest, s := t.group(l).without(slot.token)
	t.freeShares.put(s)
	t.shares--
	t.sharedAcquires.remove(idOf(l, t.locks.owner(slot), slot.tag))
	t.forgotten = append(t.forgotten, slot)
	l.setLast(max(l.last(), slot.token))
	if rest == nil {
		t.groups.remove(l)
		l.token, l.owner = 0, 0
		return
	}
	t.groups.set(l, rest)
	l.token = rest.newest().token
	t.quota.Return()
}
