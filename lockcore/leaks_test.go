package lockcore

import (
	"fmt"
	"math"
	"testing"
)

// nodeCounters are the counters that a table shares with the other tables of its node.
type nodeCounters struct {
	quota, waiters fakeQuota
	memory         fakeMemory
	// accounts is keyed by identity.
	accounts map[string]*fakeAccount
}

// newNodeCounters returns counters without limits.
func newNodeCounters() *nodeCounters {
	return &nodeCounters{
		quota: fakeQuota{max: math.MaxInt}, waiters: fakeQuota{max: math.MaxInt}, memory: fakeMemory{max: math.MaxInt},
		accounts: make(map[string]*fakeAccount),
	}
}

func (b *nodeCounters) account(identity string) Account {
	if b.accounts[identity] == nil {
		b.accounts[identity] = &fakeAccount{maxKeys: math.MaxInt, maxWaiters: math.MaxInt}
	}
	return b.accounts[identity]
}

// attach returns limits with which a table reports everything to these counters.
func (b *nodeCounters) attach(limits Limits) Limits {
	limits.Memory, limits.Waiters, limits.Accounts, limits.Counted = &b.memory, &b.waiters, accountsFunc(b.account), true
	return limits
}

// checkEmpty verifies that a table without holders and waiters has given everything back.
// Only the memory of an empty page may remain.
func (b *nodeCounters) checkEmpty(t *Table) error {
	left := map[string]int{
		"keys in the quota": b.quota.used, "waiters in the quota": b.waiters.used,
		"leases": t.Leases(), "waiters": t.Waiting(), "deadlines of waiters": len(t.waits.heap),
		"shared acquires": t.Shared(), "groups": len(t.groups.m),
		"queues": len(t.queues), "indexed acquires": len(t.acquires.m), "connections": len(t.targets.m),
		"slots":                            t.locks.size() - len(t.forgotten),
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
func (b *nodeCounters) clearAndCheck(t *Table) error {
	t.Clear()
	if b.memory.locks != 0 || b.memory.waiters != 0 || t.locks.size() != 0 {
		return fmt.Errorf("no-leak: a cleared table has %d slots and the memory %+v", t.locks.size(), b.memory)
	}
	return b.checkEmpty(t)
}

// endAndCheck ends every lock and waiter one by one, then clears the table. It verifies the
// counters after each of the two steps.
func (b *nodeCounters) endAndCheck(t *Table) error {
	const end = Never - 1
	t.Demote(end)
	t.Promote(end) // Every waiter is now disconnected, with its grace period over.
	for t.Leases() > 0 {
		p := t.leaseEndingBy(Never).item
		l := &p.locks[p.earliest]
		before := t.Leases()
		if t.Release(end, &Release{Token: l.token, Key: t.key(l)}); t.Leases() >= before {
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

// testTable is a table that is checked for leaks when its test ends.
type testTable struct {
	*Table
	counters *nodeCounters
}

// newTestTable returns a table with high limits, and its key quota.
func newTestTable(tb testing.TB) (*testTable, *fakeQuota) {
	b := newNodeCounters()
	table := NewTable(&counter{}, &b.quota, b.attach(highLimits))
	tb.Cleanup(func() {
		if tb.Failed() {
			return
		}
		if err := b.endAndCheck(table); err != nil {
			tb.Error(err)
		}
	})
	return &testTable{table, b}, &b.quota
}

// Acquire gives the owner the account of its identity first, as the server does.
func (t *testTable) Acquire(now Instant, a *Acquire) []Effect {
	a.Owner.Account = t.counters.account(a.Owner.Identity)
	return t.Table.Acquire(now, a)
}
