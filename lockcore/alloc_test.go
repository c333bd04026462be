package lockcore

import (
	"testing"
	"time"
)

// withHolder returns a table and two connections, of which the first holds "key". The key is longer
// than one byte, because Go does not allocate one-byte strings.
func withHolder(tb testing.TB) (t *testTable, a, b *testConn, token uint64) {
	t, _ = newTestTable(tb)
	a, b = dial("ann", "ann"), dial("bob", "bob")
	return t, a, b, t.Acquire(0, a.acquire("key", 1, time.Hour, 0))[0].Token
}

// noAllocs checks that f does not allocate. The test must not run in parallel.
func noAllocs(t *testing.T, f func()) {
	t.Helper()
	if allocs := testing.AllocsPerRun(scaled(5000), f); allocs != 0 {
		t.Errorf("got %v allocations per run, want 0", allocs)
	}
}

func TestAcquireAndReleaseOfAKnownKeyDoNotAllocate(t *testing.T) {
	table, a, _, _ := withHolder(t)
	acquire, release := a.acquire("known", 2, time.Hour, 0), a.release("known", 0)
	noAllocs(t, func() {
		release.Token = table.Acquire(0, acquire)[0].Token
		expect(t, table.Release(0, release), Released)
	})
}

func TestAcquireAndReleaseOfManyKnownKeysDoNotAllocate(t *testing.T) {
	table, a, _, _ := withHolder(t)
	var acquires [recentKeys / 2]*Acquire
	for i := range acquires {
		acquires[i] = a.acquire(string(numbered(i)), 2, time.Hour, 0)
	}
	release := a.release("", 0)
	next := 0
	noAllocs(t, func() {
		acquire := acquires[next%len(acquires)]
		next++
		release.Key, release.Token = acquire.Key, table.Acquire(0, acquire)[0].Token
		expect(t, table.Release(0, release), Released)
	})
}

func TestKnownKeyDoesNotAllocateAfterPeak(t *testing.T) {
	table, a := afterPeak(t)
	acquire, release := a.acquire("a key too long to be kept inline", 2, time.Hour, 0), a.release("", 0)
	release.Key = acquire.Key
	noAllocs(t, func() {
		release.Token = table.Acquire(0, acquire)[0].Token
		expect(t, table.Release(0, release), Released)
	})
}

func TestHandoverDoesNotAllocate(t *testing.T) {
	table, a, b, token := withHolder(t)
	requests := [2]*Acquire{a.acquire("key", 1, time.Hour, time.Minute), b.acquire("key", 1, time.Hour, time.Minute)}
	release := a.release("key", token)
	turn := 0
	noAllocs(t, func() {
		turn = 1 - turn
		expect(t, table.Acquire(0, requests[turn]), Queued)
		effects := table.Release(0, release)
		expect(t, effects, Released, Granted)
		release.Token = effects[1].Token
	})
}

func TestHandoverByExpiryDoesNotAllocate(t *testing.T) {
	table, a, b, _ := withHolder(t)
	requests := [2]*Acquire{a.acquire("key", 1, time.Hour, Forever), b.acquire("key", 1, time.Hour, Forever)}
	turn, now := 0, Instant(0)
	noAllocs(t, func() {
		turn = 1 - turn
		expect(t, table.Acquire(now, requests[turn]), Queued)
		now = table.Due()
		expect(t, table.Tick(now), Expired, Granted)
	})
}

func TestRenewalDoesNotAllocate(t *testing.T) {
	table, a, _, token := withHolder(t)
	keep := &Keep{Conn: a, Token: token, Lease: time.Minute, Key: []byte("key")}
	noAllocs(t, func() { expect(t, table.Keep(0, keep), Kept) })
}

func TestQueryDoesNotAllocate(t *testing.T) {
	table, a, _, _ := withHolder(t)
	held, free := &Query{Conn: a, Key: []byte("key")}, &Query{Conn: a, Key: []byte("free")}
	noAllocs(t, func() {
		expect(t, table.Query(0, held), Queried)
		expect(t, table.Query(0, free), Queried)
	})
}

func TestDisconnectAndReconnectDoNotAllocate(t *testing.T) {
	table, _, b, _ := withHolder(t)
	again := b.acquire("key", 1, time.Hour, time.Minute)
	noAllocs(t, func() {
		expect(t, table.Acquire(0, again), Queued)
		table.Disconnect(0, b)
	})
}

func TestFailedRequestsDoNotAllocate(t *testing.T) {
	table, a, b, token := withHolder(t)
	table.SetLimits(table.counters.attach(Limits{MaxWaiters: 1}))
	try, waits := b.acquire("key", 1, time.Hour, 0), b.acquire("key", 2, time.Hour, time.Millisecond)
	tooMany, cancel := a.acquire("key", 3, time.Hour, Forever), b.cancel("key", 2)
	taken, free := b.release("key", token+1), b.release("other", token)
	now := Instant(0)
	noAllocs(t, func() {
		expect(t, table.Acquire(now, try), TimedOut)
		expect(t, table.Release(now, taken), Refused)
		expect(t, table.Release(now, free), Refused)
		expect(t, table.Acquire(now, waits), Queued)
		expect(t, table.Acquire(now, tooMany), Refused)
		expect(t, table.Cancel(now, cancel), Withdrawn, Cancelled)
		expect(t, table.Acquire(now, waits), Queued)
		now = table.Due()
		expect(t, table.Tick(now), TimedOut)
	})
}

func TestResentAcquireDoesNotAllocate(t *testing.T) {
	table, a, b, _ := withHolder(t)
	held, waits := a.acquire("key", 1, time.Hour, 0), b.acquire("key", 1, time.Hour, Forever)
	expect(t, table.Acquire(0, waits), Queued)
	noAllocs(t, func() {
		expect(t, table.Acquire(0, held), Regranted)
		expect(t, table.Acquire(0, waits), Queued)
	})
}
