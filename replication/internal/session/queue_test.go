package session_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// queueUp queues n acquires of key, spread over several connections. It returns the caller of each.
func queueUp(h *hosttest.Host, n, connections int, key string) []*hosttest.AsyncCaller {
	callers := make([]*hosttest.AsyncCaller, connections)
	for i := range callers {
		callers[i] = h.ConnectAsync()
	}
	inLine := make([]*hosttest.AsyncCaller, n)
	for i := range inLine {
		inLine[i] = callers[i%connections]
		inLine[i].Write(fmt.Sprintf("A#%d 30 0 %s\n", i+1, key))
		synctest.Wait()
	}
	return inLine
}

func TestTenThousandWaitersAreServedInOrder(t *testing.T) {
	t.Parallel()
	const waiters, connections = 10_000, 100
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		holder := h.ConnectAsync()
		holder.Send("A 30 0 k")
		granted, _ := holder.Next()
		for i, c := range queueUp(h, waiters, connections, "k") {
			holder.Send("R " + nodetest.TokenOf(t, granted) + " k")
			var ok bool
			if granted, ok = c.Next(); !ok || !strings.HasPrefix(granted, fmt.Sprintf("A#%d ", i+1)) {
				t.Fatalf("waiter %d: got %q, want its grant", i+1, granted)
			}
		}
	})
}

// Guards against the bug in https://github.com/apache/curator/issues/1231
func TestWaitersCauseNoWorkBeforeTheirTurn(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.ClientTimeout = time.Hour // The callers do not ping.
		h.Options.LongWait = time.Hour      // A log line would start the timer of the log budget.
		work := countWork(h)
		h.Start()
		inAMinute := func() int64 {
			before := work.Load()
			time.Sleep(time.Minute)
			synctest.Wait()
			return work.Load() - before
		}
		idle := inAMinute()
		holder := h.ConnectAsync()
		holder.Send("A 3600 0 k")
		granted, _ := holder.Next()
		queueUp(h, 10_000, 100, "k")
		// A timer on the boundary may fall into either minute.
		if busy := inAMinute(); busy > idle+1 {
			t.Errorf("got %d wake-ups a minute with waiters, want %d as without", busy, idle)
		}
		before := work.Load()
		holder.Send("R " + nodetest.TokenOf(t, granted) + " k")
		if woken := work.Load() - before; woken != 1 {
			t.Errorf("got %d wake-ups for a release, want 1", woken)
		}
	})
}

// countWork counts the timers that fire and the goroutines that start. Call it before start.
func countWork(h *hosttest.Host) *atomic.Int64 {
	done, runtime := new(atomic.Int64), &h.Node.Parts().Env.Runtime
	counted := func(f func()) func() {
		return func() {
			done.Add(1)
			f()
		}
	}
	after, soon := runtime.AfterFunc, runtime.Go
	runtime.AfterFunc = func(d time.Duration, f func()) env.Timer { return after(d, counted(f)) }
	runtime.Go = func(f func()) { soon(counted(f)) }
	return done
}

func TestSimultaneousExpiriesGrantAllWaiters(t *testing.T) {
	t.Parallel()
	const keys = 5_000
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		holder, waiter := h.ConnectAsync(), h.ConnectAsync()
		for i := range keys {
			holder.Write(fmt.Sprintf("A 10 0 key/%d\n", i))
			synctest.Wait()
			waiter.Write(fmt.Sprintf("A 10 0 key/%d\n", i))
			synctest.Wait()
		}
		if got := len(holder.Take()); got != keys {
			t.Fatalf("%d locks granted, want %d", got, keys)
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if got := len(waiter.Take()); got != keys {
			t.Errorf("%d locks handed over, want %d", got, keys)
		}
	})
}

func TestUnlimitedWaitLastsAYear(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.MaxLease = replication.LongestMaxLease
		h.Start()
		h.Node.Parts().Env.Stop() // A year of ticks and housekeeping would take too long.
		holder, waiter := h.ConnectAsync(), h.ConnectAsync()
		holder.Send("A 63072000 0 k")
		granted, _ := holder.Next()
		waiter.Write("A 30 0 k\n")
		time.Sleep(365 * 24 * time.Hour)
		if line, ok := waiter.Next(); ok {
			t.Fatalf("got %q within the year, want no reply", line)
		}
		h.Node.Parts().State.ExtendClockLease(h.Node.Parts().Env.Now(), time.Now(), time.Second) // as a tick would
		holder.Send("R " + nodetest.TokenOf(t, granted) + " k")
		if line, _ := waiter.Next(); !strings.HasPrefix(line, "A ") {
			t.Errorf("got %q after a year, want a grant", line)
		}
	})
}
