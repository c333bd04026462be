package lockcore

import (
	"fmt"
	"math/bits"
	"runtime"
	"strings"
	"testing"
	"time"
)

type fakeMemory struct{ max, locks, waiters int }

func (p *fakeMemory) Use(locks, waiters int) {
	p.locks += locks
	p.waiters += waiters
}
func (p *fakeMemory) LockFits() bool   { return p.locks+p.waiters < p.max }
func (p *fakeMemory) WaiterFits() bool { return p.locks+p.waiters < p.max }

// tableWithMemory returns a table with a memory limit.
func tableWithMemory(t *testing.T, bytes int) (*testTable, *fakeMemory) {
	table, _ := newTestTable(t)
	table.counters.memory.max = bytes
	return table, &table.counters.memory
}

// heapInUse returns the size of the live heap.
func heapInUse() int {
	runtime.GC()
	runtime.GC() // Some objects take two cycles to be freed.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// This test is not parallel, because it measures the whole heap.
func TestMemoryIsCounted(t *testing.T) {
	conn, named := anonymous(), dial("ann", "ann")
	for _, c := range []struct {
		name  string
		count int
		do    func(t *Table, i int)
	}{
		{"short keys", 50_000, func(t *Table, i int) {
			t.Acquire(0, conn.acquire(fmt.Sprint("orders/", i), 0, time.Hour, 0))
		}},
		{"keys of 100 bytes", 50_000, func(t *Table, i int) {
			t.Acquire(0, conn.acquire(fmt.Sprintf("%0100d", i), 0, time.Hour, 0))
		}},
		{"keys of 1 KiB", 10_000, func(t *Table, i int) {
			t.Acquire(0, conn.acquire(fmt.Sprintf("%01024d", i), 0, time.Hour, 0))
		}},
		{"a client for each lock", 50_000, func(t *Table, i int) {
			t.Acquire(0, dial(fmt.Sprintf("client-%016d", i), fmt.Sprintf("10.0.0.1:%05d", i)).acquire(fmt.Sprint(i), 1, time.Hour, 0))
		}},
		{"readers of one key", 50_000, func(t *Table, i int) {
			t.Acquire(0, named.share("k", uint64(i+1), Unlimited))
		}},
		{"a reader for each key", 50_000, func(t *Table, i int) {
			t.Acquire(0, named.share(fmt.Sprint(i), 1, Unlimited))
		}},
		{"waiters for one key", 50_000, func(t *Table, i int) {
			t.Acquire(0, conn.acquire("k", uint64(i+1), time.Hour, time.Hour))
		}},
		{"a client for each waiter", 50_000, func(t *Table, i int) {
			t.Acquire(0, dial(fmt.Sprintf("client-%016d", i), fmt.Sprintf("10.0.0.1:%05d", i)).acquire("k", 1, time.Hour, time.Hour))
		}},
		{"a waiter for each key", 50_000, func(t *Table, i int) {
			key := fmt.Sprint(i)
			t.Acquire(0, conn.acquire(key, 1, time.Hour, 0))
			t.Acquire(0, conn.acquire(key, 2, time.Hour, time.Hour))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := heapInUse()
			table, memory := tableWithMemory(t, 1<<60)
			for i := range c.count {
				c.do(table.Table, i) // Bypass the fake accounts, which would add to the heap.
			}
			actual := heapInUse() - before
			counted := memory.locks + memory.waiters
			t.Logf("%d bytes each estimated, %d measured", counted/c.count, actual/c.count)
			if counted < actual*9/10 || counted > 3*actual {
				t.Errorf("estimated %d bytes, want about the measured %d", counted, actual)
			}
			if err := table.counters.clearAndCheck(table.Table); err != nil {
				t.Error(err)
			}
		})
	}
}

// fill acquires new keys until one is refused.
func fill(t *testing.T, table *testTable, conn *testConn, key func(i int) string) (tokens []uint64) {
	t.Helper()
	for i := range 1_000_000 {
		e := table.Acquire(0, conn.acquire(key(i), 0, time.Hour, 0))[0]
		if e.Kind == Refused {
			if e.Refusal != TooManyKeys {
				t.Fatalf("got refusal %v, want TooManyKeys", e.Refusal)
			}
			return tokens
		}
		tokens = append(tokens, e.Token)
	}
	t.Fatal("no key was refused")
	return nil
}

func TestMemoryLimitRefusesKeysUntilRelease(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]func(i int) string{
		"short": func(i int) string { return fmt.Sprint(i) },
		"long":  func(i int) string { return fmt.Sprint(i, strings.Repeat("k", 1000)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			table, memory := tableWithMemory(t, 1<<20)
			conn := anonymous()
			tokens := fill(t, table, conn, key)
			if memory.locks < memory.max || memory.locks > memory.max+2*memoryStep {
				t.Errorf("%d bytes of %d are taken", memory.locks, memory.max)
			}
			for i, token := range tokens[:100] {
				expect(t, table.Release(0, conn.release(key(i), token)), Released)
				expect(t, table.Acquire(0, conn.acquire(key(1_000_000+i), 0, time.Hour, 0)), Granted)
			}
			for i, token := range tokens[100:] {
				table.Release(0, conn.release(key(100+i), token))
			}
			if memory.locks > memory.max/2 {
				t.Errorf("%d bytes of %d are taken after nearly all locks were released", memory.locks, memory.max)
			}
			check(t, table)
		})
	}
}

func TestMemoryLimitRefusesWaiters(t *testing.T) {
	t.Parallel()
	table, memory := tableWithMemory(t, 1<<20)
	conn := anonymous()
	token := table.Acquire(0, conn.acquire("k", 0, time.Hour, 0))[0].Token
	for i := range 1_000_000 {
		e := table.Acquire(0, conn.acquire("k", 0, time.Hour, time.Hour))[0]
		if e.Kind != Refused {
			continue
		}
		if e.Refusal != TooManyWaiters || i < 1000 {
			t.Errorf("refused after %d waiters with %v, want at least 1000 and TooManyWaiters", i, e.Refusal)
		}
		break
	}
	if memory.waiters > memory.max+2*memoryStep {
		t.Errorf("%d bytes of %d are taken", memory.waiters, memory.max)
	}
	expect(t, table.Release(0, conn.release("k", token)), Released, Granted)
	expect(t, table.Acquire(0, conn.acquire("k", 0, time.Hour, time.Hour)), Queued)
	check(t, table)
}

// Nodes compute from these figures how many keys fit into the memory of a standby.
func TestLockBytes(t *testing.T) {
	t.Parallel()
	if pageBytes != 16_584 {
		t.Errorf("a page of locks counts as %d bytes, want 16584", pageBytes)
	}
	const slice = 3 * bits.UintSize / 8
	for length, extra := range map[int]int{1: 0, maxShortKey: 0, maxShortKey + 1: slice + 30, 1024: slice + 1152} {
		if got := LockBytes(length) - LockBytes(0); got != extra || ExtraBytes(make([]byte, length)) != extra {
			t.Errorf("a key of %d bytes adds %d to its lock and %d to its account, want %d",
				length, got, ExtraBytes(make([]byte, length)), extra)
		}
	}
	s := newSlab()
	for range perPage {
		s.alloc(make([]byte, maxShortKey))
	}
	if each := s.bytes / perPage; each != LockBytes(maxShortKey) {
		t.Errorf("a lock with the longest short key counts as %d bytes, want %d", each, LockBytes(maxShortKey))
	}
}

func TestMemoryIsReportedInStepsAndReturnedLate(t *testing.T) {
	t.Parallel()
	var reported reservation
	for _, c := range []struct{ bytes, steps int }{
		{0, 0}, {1, 1}, {memoryStep, 0}, {memoryStep + 1, 1}, {4 * memoryStep, 2},
		{2*memoryStep + 1, 0}, {2 * memoryStep, -2}, {0, -2},
	} {
		if change := reported.adjust(c.bytes); change != c.steps*memoryStep {
			t.Fatalf("at %d bytes the report changes by %d, want %d steps", c.bytes, change, c.steps)
		}
	}
}

func TestTableUsesItsReservationAtMemoryLimit(t *testing.T) {
	t.Parallel()
	short, long := strings.Repeat("k", maxShortKey), strings.Repeat("k", 800)
	for _, c := range []struct {
		key   string
		spare int
		want  Kind
	}{
		{short, 0, Granted}, {long, 900, Granted}, {long, 899, Refused},
		{"key", WaiterBytes + queueBytes, Queued}, {"key", WaiterBytes + queueBytes - 1, Refused},
	} {
		table, _, bob, _ := withHolder(t)
		expect(t, table.Acquire(0, bob.acquire("key", 0, 10, Forever)), Queued)
		full := fakeMemory{locks: table.locks.bytes + c.spare, waiters: WaiterBytes + queueBytes + c.spare}
		table.counters.memory, table.lockMemory, table.waiterMemory = full, reservation(full.locks), reservation(full.waiters)
		expect(t, table.Acquire(0, bob.acquire(c.key, 0, 10, Forever)), c.want)
	}
}
