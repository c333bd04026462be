package lockcore

// The methods in this file work for both kinds of holders. They name a holder by its slot, which
// for an exclusive holder is the key's lock itself.

// holderCount returns how many acquires hold the lock.
func (t *Table) holderCount(l *lock) int {
	switch {
	case l.hasGroup():
		return int(t.group(l).size)
	case l.held():
		return 1
	default:
		return 0
	}
}

// holderAfter returns the holder with the smallest token above token, or nil. l may be nil.
func (t *Table) holderAfter(l *lock, token uint64) *lock {
	switch {
	case l == nil || l.token <= token:
		return nil
	case l.hasGroup():
		return t.group(l).after(token).slot
	default:
		return l
	}
}

// holderByToken returns the holder with the token, or nil. l may be nil.
func (t *Table) holderByToken(l *lock, token uint64) *lock {
	switch {
	case l == nil || token == 0:
	case l.hasGroup():
		if s := t.group(l).find(token); s != nil {
			return s.slot
		}
	case l.token == token:
		return l
	}
	return nil
}

// holderByAcquire returns the resendable holder with this client and tag, or nil.
func (t *Table) holderByAcquire(l *lock, owner *Owner, tag uint64) *lock {
	if l.hasGroup() {
		return t.sharedAcquires.m[idOf(l, owner, tag)]
	}
	if !l.held() || l.tag != tag || !resendable(owner, tag) {
		return nil
	}
	if its := t.locks.owner(l); its.Client != owner.Client || its.Identity != owner.Identity {
		return nil
	}
	return l
}

func (t *Table) limitOf(holder *lock) Limit {
	if holder.isShare() {
		return t.limitOfShare(holder)
	}
	return Exclusive
}

// hasRoom reports whether the holders and a newcomer with the limit would tolerate each other.
func (t *Table) hasRoom(l *lock, limit Limit) bool {
	if !l.hasGroup() {
		return !l.held()
	}
	g := t.group(l)
	return Limit(g.size) < min(limit, g.strictest)
}

// addHolder gives a lock that has room one more holder, whose lease ends at end. The caller has
// already charged it, and sets its fields lease and granted.
func (t *Table) addHolder(l *lock, owner *Owner, tag, token uint64, limit Limit, end Instant) (holder *lock) {
	if l.held() && !t.hasRoom(l, limit) {
		panic("lockcore: grant of a held key")
	}
	holder = l
	if limit.Shared() {
		holder = t.newShareSlot(l)
	} else {
		t.savePast(l, token)
	}
	t.locks.setOwner(holder, owner)
	holder.token, holder.tag = token, tag
	t.scheduleLease(holder, end)
	t.holders++
	if holder != l {
		t.join(l, holder, limit)
	}
	if owner.Note != "" {
		t.holderNotes += owner.noteBytes()
		t.reportMemory()
	}
	return holder
}

// ending says how a holder lost its lock.
type ending uint8

const (
	byRelease ending = iota
	byExpiry
	byEviction
)

// free removes a holder. The caller must grant the lock again or, if it is unused, forget it.
func (t *Table) free(l, holder *lock, how ending) {
	t.dropLease(holder)
	t.holders--
	t.returnKey(holder)
	if t.holderNotes > 0 {
		t.holderNotes -= t.locks.owner(holder).noteBytes()
	}
	t.forgetShortening(holder)
	if holder == l {
		if how == byExpiry {
			t.expired.add(t.locks.sumOf(l), l.token, maxExpired)
		}
		l.setPast(l.past())
	} else {
		t.rememberShare(holder, how)
		t.leave(l, holder)
	}
	t.locks.clearOwner(holder)
	holder.token = 0
}

// latestEnd returns when the last lease of a held lock ends.
func (t *Table) latestEnd(l *lock) Instant {
	if l.hasGroup() {
		return t.group(l).latest
	}
	return t.leaseEnd(l)
}

func (t *Table) setLeaseEnd(holder *lock, end Instant) {
	t.scheduleLease(holder, end)
	if holder.isShare() {
		t.renewShare(holder, end)
	}
}
