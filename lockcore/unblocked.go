package lockcore

// A waiter that leaves can unblock those behind it, as when a writer gives up before readers. Not
// every call may grant them the key: their connection may be the next to be closed or denied, and a
// merge may bring more holders. So the table notes the key and is due at once. The next command or
// tick grants the key first, and no newcomer can overtake.

// nextInTurn returns the first waiter in line if it is connected and has room, and otherwise nil.
func (t *Table) nextInTurn(l *lock) *waiter {
	if !l.hasWaiters() {
		return nil
	}
	if w := t.queue(l).front(); w != nil && !w.disconnected() && t.hasFreePlace(l, w.limit) && !t.waitsForPool(w) {
		return w
	}
	return nil
}

// grantWaiters grants or offers the lock to connected waiters, in order, until one has no room or is awaited.
// Waiters that would exceed a quota are rejected on the way.
func (t *Table) grantWaiters(now Instant, l *lock) {
	for w := t.nextInTurn(l); w != nil; w = t.nextInTurn(l) {
		if t.demandOf(w) == ownKey {
			t.offerOrGrant(now, w)
		} else {
			t.grantWaiter(now, w)
		}
	}
}

// noteUnblocked remembers the key if it can be granted to a waiter.
func (t *Table) noteUnblocked(l *lock) {
	if t.nextInTurn(l) != nil {
		t.unblocked = append(t.unblocked, string(t.key(l)))
	}
}

func (t *Table) grantUnblocked(now Instant) {
	for _, key := range t.unblocked {
		if l := t.locks.find([]byte(key)); l != nil {
			t.grantWaiters(now, l)
		}
	}
	t.unblocked = nil
}
