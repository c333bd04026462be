package replication_test

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// hungAfter bounds the wait for a copy of all locks. That copy is slow by design under peakDuring, and
// its time depends on the machine.
const hungAfter = 2 * time.Minute

// liveHeap returns the bytes that the last garbage collection found in use.
func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

func heapNow() int64 {
	runtime.GC()
	return liveHeap()
}

// peakDuring returns by how much the live heap exceeded before while f ran. It makes collections so
// frequent that they miss little.
//
// A collection counts all that is allocated meanwhile as live. So f gets a single core, or else it would
// go on allocating while a busy machine holds up the collector's thread.
func peakDuring(before int64, f func()) (growth int64) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	runtime.GC()
	done := make(chan struct{})
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	var sampler sync.WaitGroup
	defer sampler.Wait()
	defer close(done)
	sampler.Go(func() {
		ticker := time.NewTicker(time.Millisecond)
		defer ticker.Stop()
		for running := true; running; growth = max(growth, liveHeap()-before) {
			select {
			case <-ticker.C:
			case <-done:
				running = false
			}
		}
	})
	f()
	runtime.GC()
	return
}

// killAndFree kills a node, and waits until its stopped timers no longer keep its locks in memory.
func killAndFree(n *hosttest.ClusterNode) {
	locks := weak.Make(n.Node.Parts().Shards)
	n.Kill()
	poll.Until(n.T, "the killed node is freed", func() bool {
		runtime.GC()
		return locks.Value() == nil
	})
}

// callMany sends a thousand requests at once, and returns their replies.
func callMany(c *nodetest.Caller, request func(i int) string) (replies []string) {
	var lines []string
	for i := range 1000 {
		lines = append(lines, request(i))
	}
	c.Send(lines...)
	for range lines {
		replies = append(replies, c.ReceiveReply())
	}
	return replies
}

// clusterWithBudget returns the smallest cluster of a replication mode, not yet started.
func clusterWithBudget(t *testing.T, mode string, budget int64) []*hosttest.ClusterNode {
	size := 2
	if mode == "quorum" {
		size = 3
	}
	nodes := hosttest.NewCluster(t, size, func(o *replication.Options) {
		o.Memory, o.Sync, o.Quorum, o.FailureTimeout = budget, mode == "sync", mode == "quorum", 10*time.Second
	})
	for _, n := range nodes {
		// These sizes are constant in a real node, and small beside its budget.
		n.Journal, n.SmallJournal, n.LogTail = journal.OSDir(t.TempDir()), budget/32, int(budget/16)
	}
	return nodes
}

// fillWithLocks acquires keys until the node's locks take that many bytes. It returns the first grants.
func fillWithLocks(n *hosttest.ClusterNode, c *nodetest.Caller, bytes int64) (grants []string) {
	acquire := func(from int) []string {
		return callMany(c, func(i int) string { return fmt.Sprintf("A 3600 try key/%012d", from+i) })
	}
	grants = acquire(0)
	for from := len(grants); n.Node.Memory().Locks < bytes; from += len(grants) {
		acquire(from)
	}
	return grants
}

// renewUntilCompacted renews the grants of fillWithLocks until the node has replaced its snapshot.
// Its limit is an amount of work, because the time for that depends on the machine.
func renewUntilCompacted(n *hosttest.ClusterNode, c *nodetest.Caller, grants []string) {
	old, _ := os.Stat(n.Journal.Path("snapshot"))
	limit := int(n.Options.Memory / 2) // Their keys alone take eight times the budget.
	for range limit / len(grants) {
		callMany(c, func(i int) string { return fmt.Sprintf("K %s 3600 key/%012d", strings.Fields(grants[i])[1], i) })
		current, err := os.Stat(n.Journal.Path("snapshot"))
		if err == nil && !os.SameFile(old, current) {
			return
		}
	}
	n.T.Fatalf("the snapshot is not replaced after %d renewals", limit)
}

// The budget for locks is half of a node's memory, so a node may need twice its budget at any moment.
// The test measures the whole process, so it must not run in parallel.
func TestPeakMemoryOfFullNode(t *testing.T) {
	budget := effort.Of[int64](16<<20, 32<<20) // With less, a few megabytes at a start decide the result.
	for _, mode := range []string{"async", "sync", "quorum"} {
		t.Run(mode, func(t *testing.T) {
			expect := func(what string, growth int64, most float64) {
				t.Helper()
				share := float64(growth) / float64(budget)
				if t.Logf("%s: %.2f times the budget", what, share); share > most {
					t.Errorf("%s needs %.2f times the budget, want at most %.2f", what, share, most)
				}
			}
			nodes := clusterWithBudget(t, mode, budget)
			empty := heapNow()
			hosttest.StartAll(t, nodes)
			first, last, c := nodes[0], nodes[len(nodes)-1], nodes[0].Caller()
			grants := fillWithLocks(first, c, budget*9/10)
			held := first.Node.Stats().Held
			hasAll := func(n *hosttest.ClusterNode) {
				err := poll.Within(t.Context(), hungAfter, func() error {
					if got := n.Node.Stats().Held; got != held {
						return fmt.Errorf("%s has %d locks, want %d", n.Addr, got, held)
					}
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			hasAll(last)

			expect("a compaction, for each node with its locks", peakDuring(empty, func() {
				for range effort.Of(1, 2) {
					renewUntilCompacted(first, c, grants)
				}
			})/int64(len(nodes)), 1.5)

			killAndFree(last)
			last.Journal, last.Storage = journal.OSDir(t.TempDir()), new(memstorage.Storage)
			expect("a join, for both nodes with the new copy", peakDuring(heapNow(), func() {
				last.Start()
				hasAll(last)
				hosttest.AwaitSettled(t, first, nodes[1:]...)
			}), 1.5)

			for _, n := range nodes {
				killAndFree(n)
			}
			if mode != "quorum" {
				first.Peers = nil // It restores its locks without waiting for the other node.
			}
			expect("a restart, with the locks", peakDuring(heapNow(), func() {
				first.Start()
				hasAll(first)
			}), 2)
			killAndFree(first)
		})
	}
}
