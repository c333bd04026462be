package limits

import (
	"runtime/debug"
	"testing"
)

func TestLowestMemoryLimitApplies(t *testing.T) {
	const limit = 900 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	if got := ReadMemory(); got.Bytes > limit || got.Bytes == limit && got.Source != "GOMEMLIMIT" {
		t.Errorf("the limit is %+v, want at most %d bytes", got, limit)
	}
}

func TestMemoryBudgetLeavesReserve(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int64]int64{0: 0, 64 << 20: 8 << 20, 1 << 30: 480 << 20} {
		if got := (Memory{Bytes: limit}).ForClients(); got != want {
			t.Errorf("limit %d: ForClients = %d, want %d", limit, got, want)
		}
	}
}
