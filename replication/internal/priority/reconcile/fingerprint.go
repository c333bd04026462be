package reconcile

import "github.com/caddylock/caddylock/lockcore"

// fingerprint is an FNV-1a hash of a key and a decision about it. Nodes exchange fingerprints, so
// the calculation is part of the peer protocol.
type fingerprint uint64

const (
	fnvOffset fingerprint = 14695981039346656037
	fnvPrime  fingerprint = 1099511628211
)

// fingerprintOf stands for an exclusive grant of the key.
func fingerprintOf(key []byte) fingerprint { return mixText(fnvOffset, key) }

// sharedGrant stands for a shared grant of the key.
func (f fingerprint) sharedGrant() fingerprint { return f.mix(4) }

// endedToken stands for the end of one lock of the key.
func (f fingerprint) endedToken(token uint64, by claimant) fingerprint {
	return mixText(f.mix(1).mix(token), by)
}

// endedAcquire stands for a cancelled acquire of the key.
func (f fingerprint) endedAcquire(owner *lockcore.Owner, tag uint64) fingerprint {
	return mixText(mixText(f.mix(2).mix(tag), owner.Client).mix(3), owner.Identity)
}

func (f fingerprint) mix(number uint64) fingerprint {
	f = (f ^ fingerprint(number)) * fnvPrime
	return f ^ f>>32
}

func mixText[T ~[]byte | ~string](f fingerprint, text T) fingerprint {
	for i := range len(text) {
		f = (f ^ fingerprint(text[i])) * fnvPrime
	}
	return f
}
