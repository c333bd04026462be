package quota

import "github.com/caddylock/caddylock/lockcore"

// MemoryUse is an estimate, in bytes, of the memory that a node uses for its clients.
type MemoryUse struct {
	// Limit bounds Taken; 0 means no limit.
	Limit int64
	// Taken is the sum of the other five.
	Taken, Locks, Waiters, Connections, Replies, Requests int64
	// Standbys bounds Locks plus Waiters, so that the copy fits every standby; 0 means no limit.
	Standbys int64
	// Keys is how many keys the node can have, and KeysBound is the reason.
	Keys      int
	KeysBound KeysBound
}

// KeysBound names the limit on the number of keys.
type KeysBound string

// The limits on the number of keys.
const (
	BoundMaxKeys       KeysBound = "max_keys"
	BoundMemory        KeysBound = "memory"
	BoundStandbyMemory KeysBound = "memory of a standby"
)

// minKeysForMean is the number of keys from which their mean size is reliable. Below it, the
// released locks that the tables keep for reuse distort the mean.
const minKeysForMean = 1 << 14

// MemoryUse returns the current estimate.
func (l *Ledger) MemoryUse() MemoryUse {
	m := &l.Memory
	use := MemoryUse{
		Limit: m.limit.Load(), Taken: m.total.Load(), Standbys: m.effectiveStandbyLimit(),
		Locks: m.Used(ForLocks), Waiters: m.Used(ForWaiters), Connections: m.Used(ForConns),
		Replies: m.Used(ForReplies), Requests: m.Used(ForRequests),
		Keys: int(l.Keys.limit.Load()), KeysBound: BoundMaxKeys,
	}
	if m.fixedKeys.Load() {
		return use
	}
	keys, keySize := l.Keys.used.Load(), int64(lockcore.LockBytes(0))
	if keys >= minKeysForMean {
		keySize = max(keySize, use.Locks/keys)
	}
	lower := func(limit, used int64, bound KeysBound) {
		if fit := keys + (limit-used)/keySize; limit > 0 && fit < int64(use.Keys) {
			use.Keys, use.KeysBound = int(max(0, fit)), bound
		}
	}
	lower(use.Limit, use.Taken, BoundMemory)
	lower(use.Standbys, use.Locks+use.Waiters, BoundStandbyMemory)
	return use
}
