package lockcore

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"
)

// BenchmarkContended measures one pass over 100,000 waiters, as a scrape makes it.
func BenchmarkContended(b *testing.B) {
	for _, keys := range []int{1, 10, 1000, 100_000} {
		table := plainTable()
		table.SetLimits(Limits{MaxWaiters: 1 << 20, IsCandidate: func(left time.Duration) bool { return left > 50_000*time.Hour }})
		random := rand.New(rand.NewPCG(1, 2))
		client := dial("ann", "")
		for i := range keys {
			table.Acquire(0, client.acquire(strconv.Itoa(i), 0, time.Hour, 0))
		}
		for range 100_000 {
			table.Acquire(0, client.acquire(strconv.Itoa(random.IntN(keys)), 0, time.Hour, time.Hour))
		}
		if table.Waiting() != 100_000 {
			b.Fatal(table.Waiting(), "waiters")
		}

		b.Run(fmt.Sprint(keys, " keys"), func(b *testing.B) {
			batches := 0
			for b.Loop() {
				for next, more := -1, true; more; more = next >= 0 {
					next = table.Contended(0, next, func(*Seen) {})
					batches++
				}
			}
			b.ReportMetric(float64(batches)/float64(b.N), "batches/op")
		})
	}
}

func TestContendedVisitsNoWaiterOfAQueueWithoutCandidates(t *testing.T) {
	table, visits := plainTable(), 0
	table.SetLimits(Limits{MaxWaiters: 1000, IsCandidate: func(time.Duration) bool { visits++; return false }})
	for range 1001 {
		table.Acquire(0, dial("ann", "").acquire("k", 0, time.Hour, time.Hour))
	}

	visits = 0
	waiters := 0
	table.Contended(0, -1, func(s *Seen) { waiters = s.Waiters })
	if waiters != 1000 || visits != 0 {
		t.Errorf("it visited %d of %d waiters, want 0 of 1000", visits, waiters)
	}
}
