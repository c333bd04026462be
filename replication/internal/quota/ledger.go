// Package quota counts the keys, waiters and memory that clients use, and enforces the limits.
//
// # Vocabulary
//
//   - limit: a bound for the whole node, such as max_keys or its memory.
//   - quota: a bound that the access rules set for one identity.
//   - fair share: the part of a limit that one identity may use, so that others still get some.
//   - account: the counters of one identity. Accounts count only if there are access rules.
//   - credit: a part of a limit that one shard has reserved.
//
// # Rare cases
//
// An identity at its limit of keys cannot join a queue, where it would block others. The exception is an
// identity among the key's 256 oldest holders. Renewals and resent acquires work at any number of keys.
// The last place in a queue is only for an identity that has none there.
//
// A standby drops a copy that is far beyond its budget, and asks again every five minutes. An empty standby
// can still take over, and one that was killed for lack of memory cannot.
//
// # Concurrency
//
// All shards count at once under their own mutexes. They take another mutex only to change a credit.
package quota

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"weak"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
)

// Ledger holds all counters of a node. Call Configure before using it.
type Ledger struct {
	Keys, Waiters Counter
	Memory        Memory
	Reached       Reached

	mu    sync.Mutex
	rules *access.Rules
	// accounts are weak, so an account lives exactly as long as a lock or a connection refers to it.
	accounts map[string]weak.Pointer[Account]
	// pinned keeps the accounts of the identities in the rules, for their counts of rejections.
	pinned map[string]*Account
}

// Configure applies new limits and quotas. Locks and waiters above them are kept.
func (l *Ledger) Configure(o *config.Options) {
	l.Keys.setLimit(o.MaxKeys)
	l.Waiters.setLimit(o.MaxWaiters)
	l.Memory.configure(o)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accounts == nil {
		l.accounts = make(map[string]weak.Pointer[Account])
	}
	live := l.liveAccounts() // Collect them before unpinning lets them be freed.
	l.rules, l.pinned = o.Access, make(map[string]*Account)
	for _, a := range live {
		l.applyRules(a)
	}
}

// Of returns the [Account] of an identity. All clients without an identity share the account "".
func (l *Ledger) Of(identity string) lockcore.Account {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[identity].Value()
	if a == nil {
		a = &Account{ledger: l, identity: identity}
		l.accounts[identity] = weak.Make(a)
		l.applyRules(a)
	}
	return a
}

func (l *Ledger) applyRules(a *Account) {
	q := l.rules.QuotaOf(a.identity)
	a.maxKeys.Store(cmp.Or(int64(q.MaxKeys), unlimited))
	a.maxWaiters.Store(cmp.Or(int64(q.MaxWaiters), unlimited))
	a.maxLease.Store(cmp.Or(int64(q.MaxLease), unlimited))
	if a.identity == "" || l.rules.Knows(a.identity) {
		l.pinned[a.identity] = a
	}
}

// liveAccounts returns the accounts sorted by identity. The caller holds mu.
func (l *Ledger) liveAccounts() (live []*Account) {
	for _, identity := range slices.Sorted(maps.Keys(l.accounts)) {
		if a := l.accounts[identity].Value(); a != nil {
			live = append(live, a)
		}
	}
	return live
}

// Prune forgets the identities whose accounts have been freed.
func (l *Ledger) Prune() {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.accounts, func(_ string, a weak.Pointer[Account]) bool { return a.Value() == nil })
}

// Holdings are the keys and waiters of one identity. ExtraBytes is the memory of its long keys.
type Holdings struct{ Keys, ExtraBytes, Waiters int }

// Check compares the accounts with the actual holdings by identity. No table may change meanwhile.
func (l *Ledger) Check(actual map[string]Holdings) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rules == nil {
		actual = nil
	}
	counted := make(map[string]Holdings)
	for _, a := range l.liveAccounts() {
		if h := (Holdings{int(a.keys.Load()), int(a.extraBytes.Load()), int(a.waiters.Load())}); h != (Holdings{}) {
			counted[a.identity] = h
		}
	}
	if !maps.Equal(counted, actual) {
		return fmt.Errorf("no-leak: accounts: the counters are %+v, want %+v", counted, actual)
	}
	return nil
}
