package lockcore

import "slices"

// keyPast is what a merge must know about a key's holders up to now.
type keyPast struct {
	// last is the greatest token that has held the key.
	last uint64
	// barrier is the greatest token that held the key exclusively or lost a merge. A merge accepts
	// only greater ones.
	barrier uint64
}

func (p keyPast) with(q keyPast) keyPast {
	return keyPast{max(p.last, q.last), max(p.barrier, q.barrier)}
}

// lastExcluding returns the greatest token that leaves no room for a holder with the limit.
func (p keyPast) lastExcluding(limit Limit) uint64 {
	if limit.Shared() {
		return p.barrier
	}
	return p.last
}

const (
	// recentKeys is how many of the latest forgotten keys a table is sure to know.
	recentKeys = 256
	// cacheBatch is how many keys move from the ring to the cache at once, so that their cache misses
	// overlap.
	cacheBatch = 64
	pastRing   = recentKeys + cacheBatch
)

// forgottenKeys remembers the past of keys that have no lock any more, by their hashes. Nearly every
// release adds one and few calls look for one. So the latest are in a ring, which is written in order
// and has to be searched.
type forgottenKeys struct {
	next int
	*pastEntries
}

// pastEntries is allocated apart from its table. Otherwise each table would begin a memory page of its
// own, and the busiest fields of all tables would compete for the same few places in the CPU cache.
type pastEntries struct {
	sums  [pastRing]uint64
	pasts [pastRing]keyPast
	// cache has the keys that left the ring, so that a few busy keys cannot displace all others. It
	// is indexed by the hash, and a collision overwrites the older entry.
	cache [recentKeys]struct {
		sum  uint64
		past keyPast
	}
}

func (f *forgottenKeys) add(sum uint64, past keyPast) {
	f.sums[f.next], f.pasts[f.next] = sum, past
	if f.next++; f.next%cacheBatch == 0 {
		f.next %= pastRing
		f.cacheOldest()
	}
}

// cacheOldest copies the entries that add will overwrite next.
func (f *forgottenKeys) cacheOldest() {
	for i := f.next; i < f.next+cacheBatch; i++ {
		sum := f.sums[i]
		at := &f.cache[sum%recentKeys]
		at.sum, at.past = sum, f.pasts[i].with(f.cached(sum))
	}
}

func (f *forgottenKeys) cached(sum uint64) keyPast {
	at := &f.cache[sum%recentKeys]
	past := at.past
	if at.sum != sum { // This form needs no branch, which would make cacheOldest wait for each entry.
		past = keyPast{}
	}
	return past
}

func (f *forgottenKeys) of(sum uint64) keyPast {
	past := f.cached(sum)
	for i := range f.sums {
		if f.sums[i] == sum {
			past = past.with(f.pasts[i])
		}
	}
	return past
}

// latestOf is like of, but quick for a busy key. It stops at the key's latest entry with a holder. A
// shared holder's entry includes the earlier ones, and an exclusive holder's token beats them.
func (f *forgottenKeys) latestOf(sum uint64) (past keyPast) {
	for _, part := range [...][2]int{{0, f.next}, {f.next, pastRing}} {
		for i := part[1] - 1; i >= part[0]; i-- {
			if f.sums[i] != sum {
				continue
			}
			if past = past.with(f.pasts[i]); past.last != 0 {
				return past
			}
		}
	}
	return past.with(f.cached(sum))
}

// pastOf returns the known past of a key. Among released keys, the table knows the recent ones and
// about as many earlier ones.
func (t *Table) pastOf(key []byte) keyPast {
	past := t.pasts.of(t.locks.sum(key))
	if l := t.locks.find(key); l != nil {
		return past.with(l.past())
	}
	return past
}

// recallPast gives a lock without holders its key's past, to keep for as long as it is shared. An
// exclusive holder needs none, because its token beats all earlier ones.
func (t *Table) recallPast(l *lock) {
	if l.last() == 0 {
		l.setPast(l.past().with(t.pasts.latestOf(t.locks.sumOf(l))))
	}
}

// savePast saves the past of a free lock, before an exclusive holder with the token overwrites it. After
// a plain handover only HasHeld needs that past. It then goes to a ring of its own, so that a contended
// key does not displace the forgotten ones.
func (t *Table) savePast(l *lock, token uint64) {
	switch past := l.past(); {
	case past == keyPast{}:
	case past.last == past.barrier && past.last < token:
		t.handedOver.add(t.locks.sumOf(l), past.last, maxHandedOver)
	default:
		t.pasts.add(t.locks.sumOf(l), past)
	}
}

const (
	// maxExpired is how many expired leases a table remembers, because their holders often notice late.
	maxExpired = 1 << 12
	// maxHandedOver is how many holders a table remembers whose key went straight to the next one.
	maxHandedOver = 1 << 10
)

// tokenRing has fingerprints of the latest holders that ended in some way. A fingerprint combines the
// hash of the key with the token.
type tokenRing struct {
	fingerprints []uint64
	next         int
}

func (r *tokenRing) add(sum, token uint64, size int) {
	if len(r.fingerprints) < size {
		r.fingerprints = append(r.fingerprints, sum^token)
		return
	}
	r.fingerprints[r.next] = sum ^ token
	r.next = (r.next + 1) % size
}

func (r *tokenRing) has(sum, token uint64) bool { return slices.Contains(r.fingerprints, sum^token) }

// hasExpired reports whether the lease of an exclusive or shared holder has run out lately.
func (t *Table) hasExpired(key []byte, token uint64) bool {
	sum := t.locks.sum(key)
	return t.expired.has(sum, token) || slices.ContainsFunc(t.pastShares.ring, func(s pastShare) bool {
		return s.key == sum && s.token == token && s.how == byExpiry
	})
}

// HasHeld reports whether the token holds the key or is known to have held it. The table knows the
// last token of recent keys, and the latest that expired, were handed over or were shared. Of earlier
// shared tokens it knows only the range, and accepts all of it. The call is slower than a command.
func (t *Table) HasHeld(key []byte, token uint64) bool {
	if token == 0 {
		return false
	}
	sum, l := t.locks.sum(key), t.locks.find(key)
	last := t.pasts.of(sum).last
	switch {
	case last == token || l != nil && (t.holderByToken(l, token) != nil || l.last() == token):
		return true
	case t.pastShares.inRing(sum, token) || t.handedOver.has(sum, token) || t.expired.has(sum, token):
		return true
	case l != nil && l.exclusive() && token > max(last, t.pastShares.lastOf(sum)):
		return false // Shares of other keys must not excuse guesses at an exclusive holder.
	}
	return t.pastShares.inSpan(sum, token)
}
