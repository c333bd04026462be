package lockcore

import (
	"slices"
	"testing"
	"time"
)

func TestDemandsOfResentWaitersStayWithinTheMemoryLimit(t *testing.T) {
	t.Parallel()
	const limit, waiters = 4 << 20, 100
	table, memory := tableWithMemory(t, limit)
	conn := dial("ann", "ann")
	table.Acquire(0, anonymous().acquire("pool", 0, time.Hour, 0))
	for tag := range uint64(waiters) {
		expect(t, table.Acquire(0, conn.acquire("pool", tag+1, time.Hour, time.Hour)), Queued)
	}

	demand := &Demand{Take: 1, Members: slices.Repeat([]Member{{Key: make([]byte, 1000)}}, 256)}
	var last []Effect
	for tag := range uint64(waiters) {
		last = table.AwaitPool(0, conn.acquire("pool", tag+1, time.Hour, time.Hour), demand)
	}

	if memory.waiters > 2*limit {
		t.Fatalf("the waiters take %d bytes, want about the limit of %d", memory.waiters, limit)
	}
	expect(t, last, Withdrawn, Refused)
	check(t, table)
}
