package history_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// ask waits for a reply, in virtual time. Unlike Send, several goroutines may call it at once.
func ask(c *hosttest.AsyncCaller, request string) string {
	c.Write(request)
	for {
		if reply, ok := c.Next(); ok {
			return reply
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// workInPool lets each worker do jobs of about a second on a pool. Workers take up to lag to answer an offer.
func (s stage) workInPool(members, workers, jobs uint64, lag time.Duration) {
	var list strings.Builder
	for i := range members {
		fmt.Fprintf(&list, "L 1 gpu/%d\n", i)
	}

	var running sync.WaitGroup
	for i := range workers {
		c := s.client(fmt.Sprint("worker", i))
		random := rand.New(rand.NewPCG(i, 1)) //nolint:gosec // The test must be repeatable.
		running.Go(func() {
			for job := range jobs {
				acquire := fmt.Sprintf("%sA#%d 30 0 -\n", &list, job+1)
				reply := ask(c, acquire)
				for strings.HasPrefix(reply, "O") {
					time.Sleep(time.Duration(random.Float64() * float64(lag)))
					reply = ask(c, acquire)
				}

				index, token, _ := strings.Cut(strings.Fields(reply)[1], ":")
				time.Sleep(time.Duration((0.5 + random.Float64()) * float64(time.Second)))
				ask(c, fmt.Sprintf("R %s gpu/%s\n", token, index))
			}
		})
	}
	running.Wait()
}

// This test is not parallel, because it counts the allocations of the whole process.
func TestWaitsForALargePoolTakeLittleWork(t *testing.T) {
	for _, lag := range []time.Duration{0, 150 * time.Millisecond} {
		hosttest.BubbleRun(t, lag.String(), func(t *testing.T) {
			s := newStage(t)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			s.workInPool(64, 200, 3, lag)
			records := s.records()
			runtime.ReadMemStats(&after)

			if each := (after.Mallocs - before.Mallocs) / uint64(len(records)); each > 1200 {
				t.Errorf("each wait took %d allocations, want at most 1200", each)
			}
		})
	}
}

func TestRoutineWaitsForAPoolTakeLittleOfTheHistory(t *testing.T) {
	onStage(t, func(s stage) {
		s.workInPool(4, 12, 80, 0)
		page := s.Node.History(replication.HistoryQuery{Limit: 1000})
		if each := page.Bytes / len(page.Records); each > 2200 {
			t.Errorf("each wait takes %d bytes, want at most 2200", each)
		}

		first, last := page.Records[len(page.Records)-1], page.Records[0]
		if len(first.PoolHolders) < 4 || len(last.PoolHolders) != 2 {
			t.Errorf("the first wait names %d holds and the last %d, want all four members' and 2", len(first.PoolHolders), len(last.PoolHolders))
		}
	})
}
