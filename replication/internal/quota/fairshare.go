package quota

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
)

// fairShare returns how much of a limit an identity may use, given the total use and its own.
func fairShare(limit, used, own int64) int64 { return access.FairShare(limit - used + own) }

func (c *Counter) fairShare(own int64) int64 { return fairShare(c.limit.Load(), c.used.Load(), own) }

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
