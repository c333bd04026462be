package replication_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/history"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// copyTime is enough for a node to get the latest records. It ends between two rounds of questions.
const copyTime = history.CopyInterval + 1100*time.Millisecond

func everyNode(string) bool { return true }

// run records a run of each key.
func (n *trioNode) run(t *testing.T, keys ...string) {
	caller := nodetest.NewCaller(t, n.Connect(replication.Caller{}))
	defer caller.HangUp()
	for _, key := range keys {
		caller.Call("R+final+outcome=ok " + caller.Acquire("60", key) + " " + key)
	}
}

// runs returns the keys of all runs that a node has, sorted.
func (n *trioNode) runs() (keys []string) {
	for _, r := range n.History(replication.HistoryQuery{Others: everyNode, Events: []string{"run"}, Limit: 1 << 20}).Records {
		keys = append(keys, r.Key)
	}
	slices.Sort(keys)
	return keys
}

func (c *trio) expectRuns(want ...string) {
	c.t.Helper()
	for i, n := range c.nodes {
		if got := strings.Join(n.runs(), " "); got != want[i] {
			c.t.Errorf("node %d has the runs %q, want %q", i, got, want[i])
		}
	}
}

func TestBothSidesOfAPartitionGetEachOthersRecordsAfterwards(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			c := startTrio(t, mode, nil)
			c.nodes[0].run(t, "before")
			time.Sleep(copyTime)
			c.expectRuns("before", "before", "before")

			c.nodes[0].run(t, "cut-off")
			c.nodes[0].cutOff.Store(true)
			cut := time.Now()
			time.Sleep(time.Minute)
			for _, n := range c.nodes[1:] {
				if n.Serving() {
					n.run(t, "majority")
				}
			}
			time.Sleep(copyTime)
			c.expectRuns("before cut-off", "before majority", "before majority")
			for _, copied := range c.nodes[2].CopiedCoverage(everyNode) {
				if copied.Node == trioAddrs[0] && copied.Until.After(cut) {
					t.Errorf("the copy claims the time up to %s, after the cut at %s", copied.Until, cut)
				}
			}

			c.nodes[0].cutOff.Store(false)
			time.Sleep(time.Minute)
			c.expectRuns(slices.Repeat([]string{"before cut-off majority"}, 3)...)
		})
	}
}

func TestLongCopyIsSpreadOutAndReportedUntilItEnds(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", nil)
		const count = 1000 // They fill over 20 pages.
		for i := range count {
			c.nodes[0].run(t, fmt.Sprintf("%01000d", i))
		}

		standby := c.nodes[1]
		for len(standby.runs()) < count/2 {
			time.Sleep(10 * time.Millisecond)
		}
		if got := len(standby.runs()); got == count || standby.HasCopiedHistory() {
			t.Errorf("got %d records, and the copy counts as complete: %t", got, standby.HasCopiedHistory())
		}
		time.Sleep(2 * copyTime)
		if got := len(standby.runs()); got != count || !standby.HasCopiedHistory() {
			t.Errorf("got %d records, and the copy counts as complete: %t", got, standby.HasCopiedHistory())
		}
	})
}
