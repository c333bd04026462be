package lockcore

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// manyKeys is far above every threshold for shrinking.
const manyKeys = 16 * minShrinking

func TestTableShrinksAfterPeak(t *testing.T) {
	t.Parallel()
	table, quota := newTestTable(t)
	l := dial("ann", "ann")
	for i := range manyKeys {
		table.Acquire(0, &Acquire{Conn: l, Owner: l.owner, Lease: time.Duration(i + 1), Key: numbered(i)})
	}
	if table.locks.slots < manyKeys {
		t.Fatalf("%d slots for %d keys", table.locks.slots, manyKeys)
	}
	for i := range manyKeys {
		table.Tick(Instant(i + 1))
	}
	check(t, table)
	if table.locks.count != 0 || table.locks.slots != minIndexSlots {
		t.Errorf("an index of %d keys has %d slots", table.locks.count, table.locks.slots)
	}
	if quota.used != 0 || cap(table.leases.heap) > 2*minHeap {
		t.Errorf("got %d keys and a lease capacity of %d, want 0 and a small one", quota.used, cap(table.leases.heap))
	}
}

func TestWaiterMapsShrinkAfterPeak(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	holder := dial("ann", "ann")
	table.Acquire(0, holder.acquire("k", 1, time.Hour, 0))
	for i := range manyKeys {
		w := dial("bob", "bob")
		table.Acquire(0, w.acquire("k", uint64(i+1), time.Hour, time.Duration(i+1)))
	}
	for i := range manyKeys {
		table.Tick(Instant(i + 1))
	}
	check(t, table)
	if table.acquires.peak > minShrinking || table.targets.peak > minShrinking {
		t.Errorf("the empty maps are still sized for %d acquires and %d connections",
			table.acquires.peak, table.targets.peak)
	}
}

func TestLargeEffectsBufferIsFreed(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	l := dial("ann", "ann")
	for i := range manyKeys {
		table.Acquire(0, &Acquire{Conn: l, Owner: l.owner, Lease: 1, Key: numbered(i)})
	}
	if got := len(table.Tick(1)); got != manyKeys {
		t.Fatalf("%d leases ended, want %d", got, manyKeys)
	}
	if table.Due() > 1 {
		t.Fatal("the table is not due, so the buffer stays until the next request")
	}
	table.Tick(1)
	if room, pages := max(cap(table.effects), cap(table.forgotten)), table.locks.pageCount(); room > maxKeptEffects || pages > 1 {
		t.Errorf("an empty table keeps a buffer for %d effects, and %d pages", room, pages)
	}
	if due := table.Due(); due != Never {
		t.Errorf("Due() = %d, want Never", due)
	}
}

// The locks released last are on pages far apart.
func TestReleasedLocksKeepNoPages(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	l := dial("ann", "ann")
	tokens := make([]uint64, manyKeys)
	for i := range tokens {
		tokens[i] = table.Acquire(0, &Acquire{Conn: l, Owner: l.owner, Lease: Forever, Key: numbered(i)})[0].Token
	}
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(manyKeys) {
		table.Release(0, &Release{Conn: l, Token: tokens[i], Key: numbered(i)})
	}
	table.Tick(0)
	check(t, table)
	if pages := table.locks.pageCount(); pages > 1 {
		t.Errorf("an empty table keeps %d pages", pages)
	}
}

func TestReconnectedWaitersKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann := dial("ann", "ann")
	token := table.Acquire(0, ann.acquire("k", 1, Forever, 0))[0].Token
	const many = 50
	conns := make([]*testConn, many)
	for i := range conns {
		conns[i] = dial("bob", "bob")
		table.Acquire(0, conns[i].acquire("k", uint64(i+1), 10, Forever))
		table.Disconnect(0, conns[i])
	}
	back := make([]int, many)
	for i := range back {
		back[i] = i * 7 % many
	}
	for _, i := range back {
		expect(t, table.Acquire(1, conns[i].acquire("k", uint64(i+1), 10, Forever)), Queued)
		check(t, table)
	}
	for i := range many {
		effects := table.Release(1, ann.release("k", token))
		expect(t, effects, Released, Granted)
		if effects[1].Acquire != uint64(i+1) {
			t.Fatalf("granted to waiter %d, want %d", effects[1].Acquire, i+1)
		}
		token = effects[1].Token
	}
}

func TestEachAcquireGetsOneReply(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann, bob := dial("ann", "ann"), dial("bob", "bob")
	table.Acquire(0, ann.acquire("k", 1, 10, 0))
	for tag := range uint64(5) {
		table.Acquire(0, bob.acquire("k", tag+1, 10, time.Duration(tag+1)))
	}
	if !table.Waits(bob) || table.Waits(ann) {
		t.Error("want Waits to be true for the waiter and false for the holder")
	}
	var tags []uint64
	for _, e := range table.Tick(9) {
		tags = append(tags, e.Tag)
	}
	if !slices.Equal(tags, []uint64{1, 2, 3, 4, 5}) || table.Waits(bob) {
		t.Errorf("got replies for %v, want 1 to 5 and no waiter left", tags)
	}
	check(t, table)
}

func TestTableCopiesKey(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann := dial("ann", "ann")
	a := ann.acquire("k", 1, 10, 0)
	token := table.Acquire(0, a)[0].Token
	a.Key[0] = 'x'
	expect(t, table.Release(0, ann.release("k", token)), Released)
	check(t, table)
}

func TestGrantOfHeldKeyPanics(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann := dial("ann", "ann")
	table.Acquire(0, ann.acquire("k", 1, 10, 0))
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	table.hold(0, table.locks.find([]byte("k")), ann.owner, 2, 10, Exclusive)
}

func TestDisconnectWorksInBatches(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	holder, waiter := dial("ann", "ann"), dial("bob", "bob")
	table.Acquire(0, holder.acquire("k", 1, time.Hour, 0))
	const many = 3*waiterBatch + 1
	for i := range many {
		table.Acquire(0, waiter.acquire("k", uint64(i+1), time.Hour, time.Minute))
	}
	calls := 0
	for ; table.Waits(waiter); calls++ {
		table.Disconnect(1, waiter)
		check(t, table)
	}
	if calls != 4 || table.queue(table.locks.find([]byte("k"))).skipped != many {
		t.Errorf("%d calls disconnected %d waiters, want 4 calls for all", calls, table.queue(table.locks.find([]byte("k"))).skipped)
	}
}

func TestOverdueLockSkipsDepartedWaiter(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann, bob, cat := dial("ann", "ann"), dial("bob", "bob"), dial("cat", "cat")
	table.Acquire(0, ann.acquire("k", 1, 10, 0))
	table.Acquire(0, bob.acquire("k", 1, 10, Forever))
	table.Acquire(0, cat.acquire("k", 1, 10, Forever))
	if effects := table.Departed(20, bob); len(effects) != 0 {
		t.Errorf("Departed = %+v, want no effects", effects)
	}
	effects := table.Tick(20)
	check(t, table)
	if last := effects[len(effects)-1]; last.Kind != Granted || last.Conn != Conn(cat) {
		t.Errorf("Tick = %+v, want a grant to cat", effects)
	}
}

func TestQueueListShrinksOnlyWhenLargeAndMostlyEmpty(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	l := dial("ann", "ann")
	const peak = 2 * minHeap
	table.queues = make([]*queue, 0, peak)
	for i := range 2 * peak {
		table.Acquire(0, l.acquire(string(numbered(i/2)), 0, Forever, time.Duration(i)))
	}
	for table.Waiting() > 0 {
		expect(t, table.Tick(table.Due()), TimedOut)
		want := peak
		if table.Waiting() < peak/4 {
			want = minHeap
		}
		if cap(table.queues) != want {
			t.Fatalf("%d queues have the capacity %d, want %d", table.Waiting(), cap(table.queues), want)
		}
	}
}

// An effect refers to a connection, an owner and a page, which the garbage collector must free.
func TestOldEffectsAreErased(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	for i := range fewEffects + 1 {
		table.Acquire(0, anonymous().acquire(string(numbered(i)), 0, 1, 0))
	}
	old := table.Tick(1)
	table.Tick(1)
	if e := old[fewEffects]; e.Owner != nil || e.Key != nil {
		t.Errorf("the table keeps the old effect %+v", e)
	}
}

func TestReleaseThatRefusesWaiterSucceeds(t *testing.T) {
	t.Parallel()
	table, ann, bob, token := withHolder(t)
	table.Acquire(0, bob.acquire("key", 1, 10, Forever))
	table.counters.accounts["bob"].maxKeys = 0
	effects := table.Release(0, ann.release("key", token))
	expect(t, effects, Released, Withdrawn, Refused)
	for i, e := range effects {
		if e.Refuses(OpRelease) || e.Refuses(OpAcquire) != (i == 2) {
			t.Errorf("effect %d refuses a release: %t, an acquire: %t", i, e.Refuses(OpRelease), e.Refuses(OpAcquire))
		}
	}
}

// A table that is due at once, but keeps the buffer, would make its timer spin.
func TestLargestKeptEffectsBufferSetsNoTimer(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	table.effects = make([]Effect, 0, maxKeptEffects)
	if room := cap(table.Tick(0)); room != maxKeptEffects || table.Due() != Never {
		t.Errorf("got capacity %d and Due() = %d, want maxKeptEffects and Never", room, table.Due())
	}
}
