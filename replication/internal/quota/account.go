package quota

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
)

const unlimited = math.MaxInt64

// Account counts the keys and waiters of one identity. It implements [lockcore.Account].
type Account struct {
	ledger   *Ledger
	identity string

	keys, waiters atomic.Int64
	// extraBytes is the memory of keys too long to fit into their locks.
	extraBytes atomic.Int64
	// The quotas. maxLease is in nanoseconds.
	maxKeys, maxWaiters, maxLease atomic.Int64
	// The requests rejected for a quota or a fair share.
	rejectedKeys, rejectedWaiters atomic.Uint64
}

// MaxLease returns the longest lease that the identity's quota allows.
func (a *Account) MaxLease() time.Duration { return time.Duration(a.maxLease.Load()) }

// TakeKey implements [lockcore.Account].
func (a *Account) TakeKey(extra int, alreadyCounted bool) bool {
	for {
		keys := a.keys.Load()
		if a.atKeyLimit(keys, alreadyCounted) {
			a.NoteRefusedKey()
			return false
		}
		if a.keys.CompareAndSwap(keys, keys+1) {
			a.addExtra(extra)
			return true
		}
	}
}

func (a *Account) atKeyLimit(keys int64, alreadyCounted bool) bool {
	own := keys
	if alreadyCounted {
		own++ // The node's counter includes the key, and it is free for this identity.
	}
	return keys >= a.maxKeys.Load() || a.ledger.Keys.exceedsShare(keys, own) || a.freeLockBytes() <= 0
}

// AtKeyLimit implements [lockcore.KeyLimiter].
func (a *Account) AtKeyLimit() bool { return a.atKeyLimit(a.keys.Load(), true) }

// NoteRefusedKey implements [lockcore.KeyLimiter].
func (a *Account) NoteRefusedKey() { a.rejectedKeys.Add(1) }

// ForceKey implements [lockcore.Account].
func (a *Account) ForceKey(extra int) {
	a.keys.Add(1)
	a.addExtra(extra)
}

// ReturnKey implements [lockcore.Account].
func (a *Account) ReturnKey(extra int) {
	a.keys.Add(-1)
	a.addExtra(-extra)
}

func (a *Account) addExtra(size int) {
	if size != 0 { // Most keys are short, so this saves an atomic write.
		a.extraBytes.Add(int64(size))
	}
}

// TakeWaiter implements [lockcore.Account].
func (a *Account) TakeWaiter() bool {
	for {
		waiters := a.waiters.Load()
		if waiters >= a.maxWaiters.Load() || a.ledger.Waiters.exceedsShare(waiters, waiters) || a.freeWaiterBytes() <= 0 {
			a.rejectedWaiters.Add(1)
			return false
		}
		if a.waiters.CompareAndSwap(waiters, waiters+1) {
			return true
		}
	}
}

// ForceWaiter implements [lockcore.Account].
func (a *Account) ForceWaiter() { a.waiters.Add(1) }

// ReturnWaiter implements [lockcore.Account].
func (a *Account) ReturnWaiter() { a.waiters.Add(-1) }

// fairShare returns how much of a limit an identity may use, given the total use and its own.
func fairShare(limit, used, own int64) int64 { return access.FairShare(limit - used + own) }

func (a *Account) lockBytes() int64 {
	return a.keys.Load()*int64(lockcore.LockBytes(0)) + a.extraBytes.Load()
}

func (a *Account) waiterBytes() int64 { return a.waiters.Load() * lockcore.WaiterBytes }

// freeLockBytes returns how much of the identity's fair share of memory is left for locks.
func (a *Account) freeLockBytes() int64 {
	if a.ledger.Memory.fixedKeys.Load() {
		return unlimited
	}
	return min(a.freeBytes(ForLocks, a.lockBytes()), a.freeStandbyBytes())
}

// freeWaiterBytes returns how much of the identity's fair share of memory is left for waiters.
func (a *Account) freeWaiterBytes() int64 {
	free := a.freeBytes(ForWaiters, a.waiterBytes())
	if a.ledger.Memory.fixedKeys.Load() {
		return free
	}
	return min(free, a.freeStandbyBytes())
}

// freeBytes returns the unused share of this node's memory, or of the purpose's reserve if that is
// more. The identity uses own bytes for the purpose.
func (a *Account) freeBytes(p Purpose, own int64) int64 {
	m := &a.ledger.Memory
	limit := m.limit.Load()
	if limit == 0 {
		return unlimited
	}
	total := a.lockBytes() + a.waiterBytes()
	return max(fairShare(limit, m.total.Load(), total)-total, fairShare(limit/reserveDivisor, m.Used(p), own)-own)
}

// freeStandbyBytes returns the unused share of the smallest standby's memory.
func (a *Account) freeStandbyBytes() int64 {
	m := &a.ledger.Memory
	limit := m.effectiveStandbyLimit()
	if limit == 0 {
		return unlimited
	}
	own := a.lockBytes() + a.waiterBytes()
	return fairShare(limit, m.CopySize(), own) - own
}
