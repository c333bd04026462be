package lockcore

import (
	"testing"
	"time"
)

// dialAs returns a connection of an authenticated client.
func dialAs(identity, client, name string) *testConn {
	l := dial(client, name)
	l.owner.Identity = identity
	return l
}

// Knowing another identity's client ID and tag is not enough to get its token, take its place in
// the queue or cancel its acquire.
func TestClientIDIsScopedToIdentity(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	holder, waiter := dialAs("backup", "ann", "1"), dialAs("backup", "ann", "2")
	thief, namesake := dialAs("deploy", "ann", "3"), dial("ann", "4")
	token := table.Acquire(0, holder.acquire("k", 1, time.Hour, 0))[0].Token
	expect(t, table.Acquire(0, waiter.acquire("k", 2, time.Hour, Forever)), Queued)
	for _, other := range []*testConn{thief, namesake} {
		expect(t, table.Acquire(0, other.acquire("k", 1, time.Hour, 0)), TimedOut)
		expect(t, table.Acquire(0, other.acquire("k", 2, time.Hour, 0)), TimedOut)
		expect(t, table.Cancel(0, other.cancel("k", 1)), Cancelled)
		expect(t, table.Cancel(0, other.cancel("k", 2)), Cancelled)
	}
	again := table.Acquire(0, dialAs("backup", "ann", "5").acquire("k", 1, time.Hour, 0))
	expect(t, again, Regranted)
	if again[0].Token != token {
		t.Errorf("the resent acquire got token %d, want %d", again[0].Token, token)
	}
	expect(t, table.Cancel(0, holder.cancel("k", 2)), Withdrawn, Cancelled)
	check(t, table)
}

func TestDenyRefusesWaiterOnAllConnections(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	holder, one, two := dial("ann", "1"), dial("bob", "2"), dial("bob", "3")
	for _, key := range []string{"mine", "yours", "ours"} {
		expect(t, table.Acquire(0, holder.acquire(key, 1, 10, 0)), Granted)
		expect(t, table.Acquire(0, one.acquire(key, 2, time.Hour, Forever)), Queued)
		expect(t, table.Acquire(0, two.acquire(key, 2, time.Hour, Forever)), Queued)
	}
	denied, _ := table.Deny(0, one, func(key []byte) bool { return string(key) != "ours" })
	expect(t, denied, Withdrawn, Refused, Refused, Withdrawn, Refused, Refused)
	for _, e := range denied[1:3] {
		if e.Refusal != Denied || e.Tag != 2 || e.Op != OpAcquire || e.Conn != Conn(one) && e.Conn != Conn(two) {
			t.Errorf("got %+v, want Denied for acquire 2 on one of its connections", e)
		}
	}
	check(t, table)
	denied, _ = table.Deny(0, one, func([]byte) bool { return false })
	expect(t, denied)
	expect(t, table.Tick(10), Expired, Expired, Expired, Granted, Granted)
}

func TestDenyWorksInBatches(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	table.Acquire(0, dial("ann", "1").acquire("k", 1, time.Hour, 0))
	bob := dial("bob", "2")
	const waiters = 2*waiterBatch + 1
	for i := range waiters {
		table.Acquire(0, bob.acquire("k", uint64(i+1), time.Hour, Forever))
	}
	calls, refused := 0, 0
	for more := true; more; calls++ {
		var denied []Effect
		denied, more = table.Deny(0, bob, func([]byte) bool { return true })
		refused += len(denied) / 2 // Withdrawn and Refused
	}
	if calls != 3 || refused != waiters || table.Waiting() != 0 {
		t.Errorf("refused %d of %d in %d calls with %d left, want all in 3 calls", refused, waiters, calls, table.Waiting())
	}
	check(t, table)
}

// The server denies with the instant 0, so that an overdue lock cannot pass to a denied waiter.
func TestDenyAtInstantZeroFiresNothing(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	bob := dial("bob", "2")
	table.Acquire(5, dial("ann", "1").acquire("k", 1, 10, 0))
	table.Acquire(6, bob.acquire("k", 1, 10, Forever))
	denied, _ := table.Deny(0, bob, func([]byte) bool { return true })
	expect(t, denied, Withdrawn, Refused)
	expect(t, table.Tick(20), Expired)
}
