package lockcore

import "time"

// ageTime returns the time by which ages are measured. It includes the outages.
func (t *Table) ageTime(now Instant) Instant { return now + t.outages }

// AddOutage notes that d has passed while the table's time stood still. Holders and waiters become
// that much older. No deadline moves.
func (t *Table) AddOutage(d time.Duration) { t.outages += Instant(d) }

// ShortenFinal lets every final lease end d earlier. Call it after the table's time stood still for
// d. It returns Kept effects without a connection.
func (t *Table) ShortenFinal(now Instant, d time.Duration) []Effect {
	return t.moveLeases(now, func(lease fullLease, left time.Duration) time.Duration {
		if lease.final() {
			return max(0, left-d)
		}
		return left
	})
}

// ProlongUnlessFinal extends every lease to at least floor(full length) from now. Call it after a time in
// which holders could not renew. It skips the final leases, because their holders are done. It returns Kept
// effects without a connection.
func (t *Table) ProlongUnlessFinal(now Instant, floor func(lease time.Duration) time.Duration) []Effect {
	return t.moveLeases(now, func(lease fullLease, left time.Duration) time.Duration {
		if lease.final() {
			return left
		}
		return max(left, floor(lease.length()))
	})
}

// moveLeases gives each lease the remaining time that change returns.
func (t *Table) moveLeases(now Instant, change func(lease fullLease, left time.Duration) time.Duration) []Effect {
	t.resetEffects()
	for l := range t.allHolders {
		before := t.leaseEnd(l).Until(now)
		left := change(l.lease, before)
		if now.Add(left) == now.Add(before) {
			continue
		}
		t.setLeaseEnd(l, now.Add(left))
		t.emit(Effect{
			Kind: Kept, Key: t.key(l), Token: l.token, Limit: t.limitOf(l),
			Lease: left, Term: l.lease.length(), Final: l.lease.final(),
		})
	}
	return t.effects
}
