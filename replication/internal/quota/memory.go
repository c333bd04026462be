package quota

import (
	"math"
	"sync/atomic"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
)

// Memory estimates the bytes that a node uses for its clients. Most other limits apply to one key
// or one connection, so only this one bounds their sum.
type Memory struct {
	// limit bounds total, and standbyLimit bounds CopySize. 0 means no limit.
	limit, standbyLimit atomic.Int64
	// fixedKeys and fixedConns report whether max_keys and max_connections override the limit.
	fixedKeys, fixedConns atomic.Bool

	total atomic.Int64
	used  [purposes]atomic.Int64
}

// Purpose is a kind of memory use.
type Purpose uint8

// The purposes.
const (
	ForLocks Purpose = iota
	ForWaiters
	ForConns
	ForReplies
	ForRequests
	ForFrontEnds
	purposes
)

const (
	// Each purpose may use 1/reserveDivisor of the limit even if the others have used it all. So a
	// node full of locks still accepts connections.
	reserveDivisor = 16
	// ConnBytes is the estimated size of an idle connection.
	ConnBytes = 8 << 10
	// SmallBuffer is the size up to which a connection's replies or requests are not counted.
	SmallBuffer = 8 << 10
)

func (m *Memory) configure(o *config.Options) {
	m.limit.Store(o.Memory)
	m.fixedKeys.Store(o.FixedMaxKeys)
	m.fixedConns.Store(o.FixedMaxConnections)
}

// Add changes the bytes used for a purpose.
func (m *Memory) Add(p Purpose, delta int) {
	m.used[p].Add(int64(delta))
	m.total.Add(int64(delta))
}

// Used returns the bytes used for a purpose.
func (m *Memory) Used(p Purpose) int64 { return m.used[p].Load() }

// Fits reports whether more memory may be used for a purpose.
func (m *Memory) Fits(p Purpose) bool {
	limit := m.limit.Load()
	return limit == 0 || m.total.Load() < limit || m.Used(p) < limit/reserveDivisor
}

// Use implements [lockcore.Memory].
func (m *Memory) Use(locks, waiters int) {
	m.Add(ForLocks, locks)
	m.Add(ForWaiters, waiters)
}

// LockFits implements [lockcore.Memory].
func (m *Memory) LockFits() bool {
	return m.fixedKeys.Load() || m.Fits(ForLocks) && m.fitsStandbys()
}

// WaiterFits implements [lockcore.Memory].
func (m *Memory) WaiterFits() bool {
	return m.Fits(ForWaiters) && (m.fixedKeys.Load() || m.fitsStandbys())
}

// ConnFits reports whether there is memory for another connection.
func (m *Memory) ConnFits() bool { return m.fixedConns.Load() || m.Fits(ForConns) }

// FreeConns estimates how many more connections fit.
func (m *Memory) FreeConns() int64 {
	limit := m.limit.Load()
	if limit == 0 || m.fixedConns.Load() {
		return math.MaxInt32
	}
	return max(0, limit-m.total.Load(), limit/reserveDivisor-m.Used(ForConns)) / ConnBytes
}

// CopySize returns the bytes of locks and waiters, which every standby needs too.
func (m *Memory) CopySize() int64 { return m.Used(ForLocks) + m.Used(ForWaiters) }

// CopyLimit returns the bytes that this node offers for a copy; 0 means no limit.
func (m *Memory) CopyLimit() int64 {
	if m.fixedKeys.Load() {
		return 0
	}
	return m.limit.Load()
}

// CopyFits reports whether a standby with the given CopyLimit keeps a copy of this node's locks.
// It tolerates one and a half times its limit, because a copy is worth more than free memory.
func (m *Memory) CopyFits(limit int64) bool { return limit == 0 || m.CopySize() < limit+limit/2 }

// SetStandbyLimit sets the smallest CopyLimit of all standbys.
func (m *Memory) SetStandbyLimit(limit int64) { m.standbyLimit.Store(limit) }

// effectiveStandbyLimit ignores a standby that is too small to keep a copy. It would otherwise
// block new keys whenever it tries to load one.
func (m *Memory) effectiveStandbyLimit() int64 {
	limit := m.standbyLimit.Load()
	if !m.CopyFits(limit) {
		return 0
	}
	return limit
}

func (m *Memory) fitsStandbys() bool {
	limit := m.effectiveStandbyLimit()
	return limit == 0 || m.CopySize() < limit
}

// Charge is the number of bytes counted for one buffer of a connection.
type Charge int

// ChargeFor returns the charge for a buffer of this size.
func ChargeFor(size int) Charge {
	if size <= SmallBuffer {
		return 0
	}
	return Charge(size)
}

// Update counts the buffer's new size. It reports whether the buffer grew past the memory limit.
func (c *Charge) Update(m *Memory, p Purpose, size int) (exceeded bool) {
	delta := ChargeFor(size) - *c
	if delta == 0 {
		return false
	}
	m.Add(p, int(delta))
	*c += delta
	return delta > 0 && !m.Fits(p)
}

// MemoryUse is an estimate, in bytes, of the memory that a node uses for its clients.
type MemoryUse struct {
	// Limit bounds Taken; 0 means no limit.
	Limit int64
	// Taken is the sum of the other five and FrontEnds.
	Taken, Locks, Waiters, Connections, Replies, Requests int64
	// FrontEnds is what the front ends have counted, such as waiting HTTP requests.
	FrontEnds int64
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
// partly filled pages of the tables distort the mean.
const minKeysForMean = 1 << 14

// MemoryUse returns the current estimate.
func (l *Ledger) MemoryUse() MemoryUse {
	m := &l.Memory
	use := MemoryUse{
		Limit: m.limit.Load(), Taken: m.total.Load(), Standbys: m.effectiveStandbyLimit(),
		Locks: m.Used(ForLocks), Waiters: m.Used(ForWaiters), Connections: m.Used(ForConns),
		Replies: m.Used(ForReplies), Requests: m.Used(ForRequests), FrontEnds: m.Used(ForFrontEnds),
		Keys: int(l.Keys.limit.Load()), KeysBound: BoundMaxKeys,
	}
	if m.fixedKeys.Load() {
		return use
	}
	keys, keySize := int64(l.Keys.Used()), int64(lockcore.LockBytes(0))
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
