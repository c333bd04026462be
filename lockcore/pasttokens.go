package lockcore

import (
	"math/bits"
	"slices"
)

// forgottenTokens caches the last tokens of keys that were evicted from the idle ring. It is
// indexed by the key's hash, and a collision overwrites the older entry.
type forgottenTokens [idleSlots]struct{ sum, token uint64 }

func (p *forgottenTokens) add(sum, token uint64) {
	at := &p[sum%idleSlots]
	at.sum, at.token = sum, token
}

func (p *forgottenTokens) token(sum uint64) uint64 {
	if at := &p[sum%idleSlots]; at.sum == sum {
		return at.token
	}
	return 0
}

// lastToken returns the greatest token known to have held the key, or 0. Among released keys, the
// table knows the idle ones and about as many earlier ones.
func (t *Table) lastToken(key []byte) uint64 {
	last := t.lastTokens.token(t.locks.sum(key))
	if l := t.locks.find(key); l != nil {
		last = max(last, l.last, l.token)
	}
	return last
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
// key's last token and the most recently expired ones. The call is slower than a command.
func (t *Table) HasHeld(key []byte, token uint64) bool {
	if token == 0 {
		return false
	}
	if t.lastTokens.token(t.locks.sum(key)) == token {
		return true
	}
	l := t.locks.find(key)
	return l != nil && (l.token == token || l.last == token || t.expired.has(l, token))
}
