package quota

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Usage says how much of a node one identity uses, and how much it may.
type Usage struct {
	// Identity is empty for the clients without one.
	Identity string

	Keys, Waiters, Connections Allowance
	// MaxLease is the longest lease that the identity may ask for.
	MaxLease time.Duration
}

// Part returns the highest fraction of a limit that the identity uses.
func (u *Usage) Part() float64 { return max(u.Keys.Part(), u.Waiters.Part(), u.Connections.Part()) }

// IsNear reports whether the identity uses 80% or more of any limit.
func (u *Usage) IsNear() bool { return u.Part() >= nearLimit }

const nearLimit = 0.8

// Allowance is an identity's use of one resource.
type Allowance struct {
	// Limit depends on other identities' use, so it can fall below Used.
	Used, Limit int
	// Bound is the reason for Limit.
	Bound Bound
	// Refused counts the requests rejected because of Limit.
	Refused uint64
}

// NewAllowance returns an allowance whose limit is the smaller of a fair share and a quota. A
// quota of 0 means none.
func NewAllowance(used, share, quota int64, refused uint64) Allowance {
	a := Allowance{Used: int(used), Limit: int(share), Bound: BoundShare, Refused: refused}
	if quota > 0 && quota <= share {
		a.Limit, a.Bound = int(quota), BoundQuota
	}
	return a
}

// Part returns the fraction of the limit in use.
func (a *Allowance) Part() float64 { return float64(a.Used) / float64(max(1, a.Limit)) }

// Near reports whether 80% or more of the limit is in use.
func (a *Allowance) Near() bool { return a.Part() >= nearLimit }

func (a *Allowance) unused() bool { return a.Used == 0 && a.Refused == 0 }

// Bound names the kind of limit on an identity.
type Bound string

const (
	// BoundQuota is the identity's quota in the access rules.
	BoundQuota Bound = "quota"
	// BoundShare is the identity's fair share of the node's limits and memory.
	BoundShare Bound = "share"
)

// Usages returns the usage of every identity that uses anything or has hit a limit, sorted by
// name. conns returns an identity's connections, and maxLease is the node's own limit.
func (l *Ledger) Usages(maxLease time.Duration, conns func(identity string) Allowance) (usages []Usage) {
	l.mu.Lock()
	live := l.liveAccounts()
	l.mu.Unlock()
	for _, a := range live {
		u := a.usage()
		u.Connections, u.MaxLease = conns(a.identity), min(maxLease, a.MaxLease())
		if !u.Keys.unused() || !u.Waiters.unused() || !u.Connections.unused() {
			usages = append(usages, u)
		}
	}
	return usages
}

func (a *Account) usage() Usage {
	keys, waiters := a.keys.Load(), a.waiters.Load()
	keySize := max(int64(lockcore.LockBytes(0)), a.lockBytes()/max(1, keys))
	keyShare := min(a.ledger.Keys.fairShare(keys), max(0, keys+a.freeLockBytes()/keySize))
	waiterShare := min(a.ledger.Waiters.fairShare(waiters), max(0, waiters+a.freeWaiterBytes()/lockcore.WaiterBytes))
	return Usage{
		Identity: a.identity,
		Keys:     NewAllowance(keys, keyShare, a.maxKeys.Load(), a.rejectedKeys.Load()),
		Waiters:  NewAllowance(waiters, waiterShare, a.maxWaiters.Load(), a.rejectedWaiters.Load()),
	}
}
