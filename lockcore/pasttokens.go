package lockcore

import (
	"math/bits"
	"slices"
)

// keyPast is what a merge must know about a key's holders up to now.
type keyPast struct {
	// last is the greatest token that has held the key. For barrier, see lock.barrier.
	last, barrier uint64
}

func (p keyPast) with(q keyPast) keyPast {
	return keyPast{max(p.last, q.last), max(p.barrier, q.barrier)}
}

func (l *lock) past() keyPast { return keyPast{max(l.last, l.token), l.barrier()} }

// forgottenTokens caches the past of keys that were evicted from the idle ring. It is indexed by the
// key's hash, and a collision overwrites the older entry.
type forgottenTokens [idleSlots]struct {
	sum  uint64
	past keyPast
}

func (p *forgottenTokens) add(sum uint64, past keyPast) {
	at := &p[sum%idleSlots]
	at.past, at.sum = past.with(p.of(sum)), sum
}

func (p *forgottenTokens) of(sum uint64) keyPast {
	if at := &p[sum%idleSlots]; at.sum == sum {
		return at.past
	}
	return keyPast{}
}

// pastOf returns the known past of a key. Among released keys, the table knows the idle ones and
// about as many earlier ones.
func (t *Table) pastOf(key []byte) keyPast {
	past := t.lastTokens.of(t.locks.sum(key))
	if l := t.locks.find(key); l != nil {
		return past.with(l.past())
	}
	return past
}

// maxExpired is how many expired leases a table remembers, because their holders often notice late.
// Released locks are not recorded, because that would slow down every release.
const maxExpired = 1 << 12

// expiredTokens is a ring of fingerprints of the most recently expired leases.
type expiredTokens struct {
	fingerprints []uint64
	next         int
}

// fingerprint combines a lock's ID with its token. Two fingerprints can collide only on a node that
// runs for years.
func fingerprint(id uint32, token uint64) uint64 { return bits.Reverse64(uint64(id)) ^ token }

func (r *expiredTokens) add(l *lock) {
	mark := fingerprint(l.id, l.token)
	if len(r.fingerprints) < maxExpired {
		r.fingerprints = append(r.fingerprints, mark)
		return
	}
	r.fingerprints[r.next] = mark
	r.next = (r.next + 1) % maxExpired
}

func (r *expiredTokens) has(l *lock, token uint64) bool {
	return slices.Contains(r.fingerprints, fingerprint(l.id, token))
}

// HasHeld reports whether the token holds the key or is known to have held it. The table knows each
// key's last token, the most recently expired ones and the latest shared ones. Of earlier shared
// tokens it knows only the range, and accepts all of it. The call is slower than a command.
func (t *Table) HasHeld(key []byte, token uint64) bool {
	if token == 0 {
		return false
	}
	sum, l := t.locks.sum(key), t.locks.find(key)
	last := t.lastTokens.of(sum).last
	switch {
	case last == token || t.pastShares.inRing(sum, token):
		return true
	case l == nil:
	case t.holderByToken(l, token) != nil || l.last == token || t.expired.has(l, token):
		return true
	case l.exclusive() && token > max(last, l.last):
		return false // Shares of other keys must not excuse guesses at an exclusive holder.
	}
	return t.pastShares.inSpan(sum, token)
}
