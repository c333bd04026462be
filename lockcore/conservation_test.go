package lockcore

import (
	"fmt"
	"math"
	"testing"
)

// books are the counters that a table shares with the other tables of its node.
type books struct {
	quota, waiters bound
	memory         purse
	// accounts has a ledger for each identity.
	accounts map[string]*ledger
}

// newBooks returns counters without limits.
func newBooks() *books {
	return &books{
		quota: bound{max: math.MaxInt}, waiters: bound{max: math.MaxInt}, memory: purse{max: math.MaxInt},
		accounts: make(map[string]*ledger),
	}
}

func (b *books) account(identity string) Account {
	if b.accounts[identity] == nil {
		b.accounts[identity] = &ledger{maxKeys: math.MaxInt, maxWaiters: math.MaxInt}
	}
	return b.accounts[identity]
}

// counting returns the limits, changed so that a table counts everything in the books.
func (b *books) counting(limits Limits) Limits {
	limits.Memory, limits.Waiters, limits.Accounts, limits.Counted = &b.memory, &b.waiters, accountsFunc(b.account), true
	return limits
}

// checkEmpty verifies that a table without holders and waiters has given everything back.
// Only idle locks and their memory may remain.
func (b *books) checkEmpty(t *Table) error {
	left := map[string]int{
		"keys in the quota": b.quota.used, "waiters in the quota": b.waiters.used,
		"leases": t.Held(), "waiters": t.Waiting(), "deadlines of waiters": len(t.waits.heap),
		"queues": len(t.queues), "indexed acquires": len(t.acquires.m), "connections": len(t.asks.m),
		"slots beyond the idle ones":       max(0, t.locks.size()-idleSlots),
		"bytes of waiters beyond one step": max(0, b.memory.waiters-memoryStep),
	}
	for what, count := range left {
		if count != 0 {
			return fmt.Errorf("no-leak: %d %s are left", count, what)
		}
	}
	for identity, a := range b.accounts {
		if a.keys != 0 || a.waiters != 0 || a.extra != 0 {
			return fmt.Errorf("no-leak: the account of %q is left with %+v", identity, *a)
		}
	}
	if due := t.Due(); due != Never {
		return fmt.Errorf("no-leak: an empty table is due at %d", due)
	}
	return t.Check()
}

// clearAndCheck clears a table and verifies that every counter is at zero.
func (b *books) clearAndCheck(t *Table) error {
	t.Clear()
	if b.memory.locks != 0 || b.memory.waiters != 0 || t.locks.size() != 0 {
		return fmt.Errorf("no-leak: a cleared table has %d slots and the memory %+v", t.locks.size(), b.memory)
	}
	return b.checkEmpty(t)
}

// endAndCheck ends every lock and waiter one by one, then clears the table. It verifies the
// counters after each of the two steps.
func (b *books) endAndCheck(t *Table) error {
	const end = Never - 1
	t.Demote(end)
	t.Promote(end) // Every waiter is away now, and its grace is over.
	for t.Held() > 0 {
		l := t.locks.at(t.leases.heap[t.Held()-1].item)
		before := t.Held()
		if t.Release(end, &Release{Token: l.token, Key: t.key(l)}); t.Held() >= before {
			return fmt.Errorf("no-leak: %d keys cannot be released", before)
		}
	}
	t.Tick(end)
	t.Tick(end) // The slots of ended locks are freed by the next call.
	if err := b.checkEmpty(t); err != nil {
		return err
	}
	return b.clearAndCheck(t)
}

// audited is a table whose books are checked when its test ends.
type audited struct {
	*Table
	books *books
}

// newRoomy returns a table with limits that no test reaches by accident, and its quota of keys.
func newRoomy(tb testing.TB) (*audited, *bound) {
	b := newBooks()
	table := NewTable(&counter{}, &b.quota, b.counting(roomy))
	tb.Cleanup(func() {
		if tb.Failed() {
			return
		}
		if err := b.endAndCheck(table); err != nil {
			tb.Error(err)
		}
	})
	return &audited{table, b}, &b.quota
}

// Acquire gives the owner the account of its identity first, as the server does.
func (t *audited) Acquire(now Instant, a *Acquire) []Effect {
	a.Owner.Account = t.books.account(a.Owner.Identity)
	return t.Table.Acquire(now, a)
}
