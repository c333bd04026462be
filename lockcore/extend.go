package lockcore

import "time"

// Extend is like [Table.Keep], but renews for the time that the lease has left if that is longer.
func (t *Table) Extend(now Instant, k *Keep) []Effect {
	renewal := *k
	if holder := t.holderByToken(t.locks.find(k.Key), k.Token); holder != nil {
		// The length of a lease must be whole milliseconds. See fullLease.
		left := (t.leaseEnd(holder).Until(now) + time.Millisecond - 1).Truncate(time.Millisecond)
		renewal.Lease = max(k.Lease, left)
	}
	return t.Keep(now, &renewal)
}
