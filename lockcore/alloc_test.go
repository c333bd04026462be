package lockcore

import (
	"testing"
	"time"
)

// steady makes a table of two connections of which the first holds key. A key of one byte
// would not do: Go does not allocate strings of one.
func steady(tb testing.TB) (t *audited, a, b *line, token uint64) {
	t, _ = newRoomy(tb)
	a, b = dial("ann", "ann"), dial("bob", "bob")
	return t, a, b, t.Acquire(0, a.acquire("key", 1, time.Hour, 0))[0].Token
}

// noAllocs measures; it must not run in parallel with anything.
func noAllocs(t *testing.T, f func()) {
	t.Helper()
	if allocs := testing.AllocsPerRun(scaled(5000), f); allocs != 0 {
		t.Errorf("%v allocations each time", allocs)
	}
}

func TestAcquireAndReleaseOfAKnownKeyDoNotAllocate(t *testing.T) {
	table, a, _, _ := steady(t)
	acquire, release := a.acquire("known", 2, time.Hour, 0), a.release("known", 0)
	noAllocs(t, func() {
		release.Token = table.Acquire(0, acquire)[0].Token
		expect(t, table.Release(0, release), Released)
	})
}

func TestAcquireAndReleaseOfManyKnownKeysDoNotAllocate(t *testing.T) {
	table, a, _, _ := steady(t)
	var acquires [idleSlots / 2]*Acquire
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

func TestAKnownKeyDoesNotAllocateAfterAPeakEither(t *testing.T) {
	table, a := afterAPeak(t)
	acquire, release := a.acquire("for this key a lock has no room", 2, time.Hour, 0), a.release("", 0)
	release.Key = acquire.Key
	noAllocs(t, func() {
		release.Token = table.Acquire(0, acquire)[0].Token
		expect(t, table.Release(0, release), Released)
	})
}

func TestAHandoverDoesNotAllocate(t *testing.T) {
	table, a, b, token := steady(t)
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

func TestAHandoverByExpiryDoesNotAllocate(t *testing.T) {
	table, a, b, _ := steady(t)
	requests := [2]*Acquire{a.acquire("key", 1, time.Hour, Forever), b.acquire("key", 1, time.Hour, Forever)}
	turn, now := 0, Instant(0)
	noAllocs(t, func() {
		turn = 1 - turn
		expect(t, table.Acquire(now, requests[turn]), Queued)
		now = table.Due()
		expect(t, table.Tick(now), Expired, Granted)
	})
}

func TestAKeepDoesNotAllocate(t *testing.T) {
	table, a, _, token := steady(t)
	keep := &Keep{Conn: a, Token: token, Lease: time.Minute, Key: []byte("key")}
	noAllocs(t, func() { expect(t, table.Keep(0, keep), Kept) })
}

func TestAQueryDoesNotAllocate(t *testing.T) {
	table, a, _, _ := steady(t)
	held, free := &Query{Conn: a, Key: []byte("key")}, &Query{Conn: a, Key: []byte("free")}
	noAllocs(t, func() {
		expect(t, table.Query(0, held), Queried)
		expect(t, table.Query(0, free), Queried)
	})
}

func TestADisconnectAndAReturnDoNotAllocate(t *testing.T) {
	table, _, b, _ := steady(t)
	again := b.acquire("key", 1, time.Hour, time.Minute)
	noAllocs(t, func() {
		expect(t, table.Acquire(0, again), Queued)
		table.Disconnect(0, b)
	})
}

func TestWhatIsNotGrantedDoesNotAllocate(t *testing.T) {
	table, a, b, token := steady(t)
	table.SetLimits(table.books.counting(Limits{MaxWaiters: 1}))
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

func TestARepeatedAcquireDoesNotAllocate(t *testing.T) {
	table, a, b, _ := steady(t)
	held, waits := a.acquire("key", 1, time.Hour, 0), b.acquire("key", 1, time.Hour, Forever)
	expect(t, table.Acquire(0, waits), Queued)
	noAllocs(t, func() {
		expect(t, table.Acquire(0, held), Regranted)
		expect(t, table.Acquire(0, waits), Queued)
	})
}
