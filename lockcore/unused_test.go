package lockcore

import (
	"testing"
	"time"
)

// use grants and releases a key.
func use(tb testing.TB, t *testTable, l *testConn, key []byte) {
	tb.Helper()
	granted := t.Acquire(0, &Acquire{Conn: l, Owner: l.owner, Lease: time.Second, Key: key})
	expect(tb, granted, Granted)
	released := t.Release(0, &Release{Conn: l, Token: granted[0].Token, Key: key})
	expect(tb, released, Released)
}

// Guards against the bug in https://github.com/kubernetes/kubernetes/pull/66442
func TestReleasedKeysShareOneSlot(t *testing.T) {
	t.Parallel()
	table, quota := newTestTable(t)
	for i := range 3 * recentKeys {
		use(t, table, anonymous(), numbered(i))
	}
	check(t, table)
	if table.locks.count != 0 || table.locks.size() != 1 || quota.used != 0 {
		t.Errorf("%d locks in %d slots, and %d keys in the quota; want only one slot", table.locks.count, table.locks.size(), quota.used)
	}
}

// endings are the ways in which a held key can become unused.
var endings = map[string]func(*testTable, *testConn, uint64){
	"released": func(t *testTable, l *testConn, token uint64) { t.Release(1, l.release("k", token)) },
	"expired":  func(t *testTable, _ *testConn, _ uint64) { t.Tick(10) },
	"cancelled": func(t *testTable, l *testConn, _ uint64) {
		t.Cancel(1, l.cancel("k", 1))
	},
	"the last waiter is abandoned": func(t *testTable, l *testConn, token uint64) {
		leaveDisconnectedWaiter(t, l, token, Forever)
		t.Tick(Instant(time.Hour))
	},
	"the last waiter times out": func(t *testTable, l *testConn, token uint64) {
		leaveDisconnectedWaiter(t, l, token, 2)
		t.Tick(Instant(time.Hour))
	},
	"the last waiter is cancelled": func(t *testTable, l *testConn, token uint64) {
		leaveDisconnectedWaiter(t, l, token, Forever)
		t.Cancel(3, dial("bob", "bob").cancel("k", 1))
	},
	"the last waiter reconnects and releases": func(t *testTable, l *testConn, token uint64) {
		leaveDisconnectedWaiter(t, l, token, Forever)
		bob := dial("bob", "bob")
		t.Acquire(3, bob.acquire("k", 1, 10, 0))
		t.Cancel(3, bob.cancel("k", 1))
	},
	"a newcomer releases after the last waiter is gone": func(t *testTable, l *testConn, token uint64) {
		leaveDisconnectedWaiter(t, l, token, Forever)
		eve := dial("eve", "eve")
		t.Acquire(3, eve.acquire("k", 1, 10, 0))
		t.Cancel(3, dial("bob", "bob").cancel("k", 1))
		t.Cancel(3, eve.cancel("k", 1))
	},
}

// leaveDisconnectedWaiter frees the key "k" while it has one disconnected waiter.
func leaveDisconnectedWaiter(t *testTable, holder *testConn, token uint64, wait time.Duration) {
	bob := dial("bob", "bob")
	t.Acquire(1, bob.acquire("k", 1, 10, wait))
	t.Disconnect(1, bob)
	t.Release(1, holder.release("k", token))
}

func TestUnusedKeyReturnsItsQuota(t *testing.T) {
	t.Parallel()
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			table, quota := newTestTable(t)
			l := dial("ann", "ann")
			token := table.Acquire(0, l.acquire("k", 1, 10, 0))[0].Token
			if quota.used != 1 {
				t.Fatalf("while held: the quota has %d keys, want 1", quota.used)
			}
			end(table, l, token)
			check(t, table)
			if quota.used != 0 {
				t.Errorf("when unused: the quota has %d keys, want 0", quota.used)
			}
			if due := table.Due(); due != Never {
				t.Errorf("Due() = %d, want Never", due)
			}
		})
	}
}

// afterPeak returns a table with many pages, each pinned by one long lease.
func afterPeak(t *testing.T) (*testTable, *testConn) {
	t.Helper()
	table, _ := newTestTable(t)
	l := dial("ann", "ann")
	for i := range manyKeys {
		table.Acquire(0, &Acquire{Conn: l, Owner: l.owner, Lease: Forever, Key: numbered(i)})
	}
	for i := range manyKeys {
		if i%perPage != 0 {
			table.Release(0, &Release{Conn: l, Token: uint64(i + 1), Key: numbered(i)})
		}
	}
	check(t, table)
	return table, l
}

func TestMergeRejectsOlderTokenOfForgottenKey(t *testing.T) {
	t.Parallel()
	table, l := afterPeak(t)
	for i := range 10 {
		key := "orders/" + string(numbered(i))
		token := table.Acquire(0, l.acquire(key, 1, time.Minute, 0))[0].Token
		table.Release(0, l.release(key, token))
		effects, err := table.Merge(0, &Held{
			Key: []byte(key), Token: token - 1, Owner: l.owner, Tag: 1, Lease: time.Minute, Left: time.Minute,
		})
		if err != nil || len(effects) != 1 || effects[0].Kind != Conflicted || effects[0].Token != token {
			t.Errorf("Merge(%s) = %v, %v; want a conflict won by the released token", key, effects, err)
		}
	}
	check(t, table)
}
