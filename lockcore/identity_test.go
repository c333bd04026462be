package lockcore

import (
	"testing"
	"time"
)

// dialAs makes a connection of a client that has proved who it is.
func dialAs(identity, client, name string) *line {
	l := dial(client, name)
	l.owner.Identity = identity
	return l
}

// TestAnIDBelongsToItsIdentity: whoever learns the id and the tag of another client gets
// neither its token nor its place, and cancels nothing.
func TestAnIDBelongsToItsIdentity(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	holder, waiter := dialAs("backup", "ann", "1"), dialAs("backup", "ann", "2")
	thief, nobody := dialAs("deploy", "ann", "3"), dial("ann", "4")
	token := table.Acquire(0, holder.acquire("k", 1, time.Hour, 0))[0].Token
	expect(t, table.Acquire(0, waiter.acquire("k", 2, time.Hour, Forever)), Queued)
	for _, other := range []*line{thief, nobody} {
		expect(t, table.Acquire(0, other.acquire("k", 1, time.Hour, 0)), TimedOut)
		expect(t, table.Acquire(0, other.acquire("k", 2, time.Hour, 0)), TimedOut)
		expect(t, table.Cancel(0, other.cancel("k", 1)), Cancelled)
		expect(t, table.Cancel(0, other.cancel("k", 2)), Cancelled)
	}
	again := table.Acquire(0, dialAs("backup", "ann", "5").acquire("k", 1, time.Hour, 0))
	expect(t, again, Regranted)
	if again[0].Token != token {
		t.Errorf("the repeated acquire has the token %d, want %d", again[0].Token, token)
	}
	expect(t, table.Cancel(0, holder.cancel("k", 2)), Withdrawn, Cancelled)
	check(t, table)
}

// TestWhoWaitsAndMayNoMoreIsTold: on every connection that waits for the answer, and the
// others go on waiting.
func TestWhoWaitsAndMayNoMoreIsTold(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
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
			t.Errorf("refused: %+v", e)
		}
	}
	check(t, table)
	denied, _ = table.Deny(0, one, func([]byte) bool { return false })
	expect(t, denied)
	expect(t, table.Tick(10), Expired, Expired, Expired, Granted, Granted)
}

// TestManyWhoMayNoMoreAreToldAPartAtATime: others want the table meanwhile.
func TestManyWhoMayNoMoreAreToldAPartAtATime(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	table.Acquire(0, dial("ann", "1").acquire("k", 1, time.Hour, 0))
	bob := dial("bob", "2")
	const waiters = 2*maxDisconnected + 1
	for i := range waiters {
		table.Acquire(0, bob.acquire("k", uint64(i+1), time.Hour, Forever))
	}
	calls, told := 0, 0
	for more := true; more; calls++ {
		var denied []Effect
		denied, more = table.Deny(0, bob, func([]byte) bool { return true })
		told += len(denied) / 2 // Withdrawn and Refused
	}
	if calls != 3 || told != waiters || table.Waiting() != 0 {
		t.Errorf("%d of %d are told in %d calls, %d still wait", told, waiters, calls, table.Waiting())
	}
	check(t, table)
}

// The server denies with the instant 0, so that an overdue lock cannot pass to a denied waiter.
func TestADenyAtInstantZeroLetsNothingFire(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	bob := dial("bob", "2")
	table.Acquire(5, dial("ann", "1").acquire("k", 1, 10, 0))
	table.Acquire(6, bob.acquire("k", 1, 10, Forever))
	denied, _ := table.Deny(0, bob, func([]byte) bool { return true })
	expect(t, denied, Withdrawn, Refused)
	expect(t, table.Tick(20), Expired)
}
