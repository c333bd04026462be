package lockcore

import "time"

// Unheard is a [Conn] that knows whether its client may be on the other side of a partition.
type Unheard interface {
	// Unheard reports whether the node is cut off from a peer, and has not heard from the client since. That
	// must not last for ever, because it postpones expiries.
	Unheard() bool
}

// expiryRetry is how much a lease grows each time that its expiry is postponed.
const expiryRetry = 250 * time.Millisecond

// postponeExpiry prolongs a lease that is due if the next waiter is unheard, and reports whether it did.
//
// A node that is cut off from everyone hears no renewals, because the holder sends them to the node that has
// taken over. A grant to the waiter would reach nobody, but its greater token would evict that holder in the
// merge. So the lease runs on until the waiter is heard or loses its connection.
func (t *Table) postponeExpiry(now Instant, l, holder *lock) bool {
	if holder.lease.final() || t.waitersInLine(l) == 0 || !t.queue(l).front().unheard() {
		return false
	}

	t.setLeaseEnd(holder, now.Add(expiryRetry))
	t.emit(Effect{Kind: Kept, Key: t.key(l), Token: holder.token, Limit: t.limitOf(holder), Lease: expiryRetry, Term: holder.lease.length()})
	return true
}

// unheard reports whether the waiter has connections, and all of them are unheard.
func (w *waiter) unheard() bool {
	for rt := w.targets; rt != nil; rt = rt.nextOfWaiter {
		conn, knows := rt.conn.(Unheard)
		if !knows || !conn.Unheard() {
			return false
		}
	}
	return w.targets != nil
}
