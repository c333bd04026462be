package replication_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/history"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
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

// beforeQuestions makes a node call f before it sends a question. An error of f breaks the connection.
func beforeQuestions(s *replication.Settings, f func(to string) error) {
	dial := s.Cluster.Dial
	s.Cluster.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return askingConn{conn, func() error { return f(addr) }}, nil
	}
}

type askingConn struct {
	net.Conn
	beforeQuestion func() error
}

func (c askingConn) Write(data []byte) (int, error) {
	if bytes.Contains(data, []byte(`{"question":`)) {
		if err := c.beforeQuestion(); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(data)
}

func (c *trio) accepted() (count int32) {
	for _, n := range c.nodes {
		count += n.accepted.Load()
	}
	return count
}

func TestIdleNodesCopyWithoutDiallingAndWithOneQuestionForEachPeer(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		var questions atomic.Int32
		c := startTrioWith(t, "quorum", func(_ int, s *replication.Settings) {
			beforeQuestions(s, func(string) error { questions.Add(1); return nil })
		})
		time.Sleep(time.Second / 2) // The count then begins and ends between two rounds.
		accepted, asked := c.accepted(), questions.Load()

		const rounds = 10
		time.Sleep(rounds * history.CopyInterval)
		if dials, got := c.accepted()-accepted, questions.Load()-asked; dials != 0 || got != 6*rounds {
			t.Errorf("got %d dials and %d questions, want 0 and %d", dials, got, 6*rounds)
		}
		for _, copied := range c.nodes[1].CopiedCoverage(everyNode) {
			if age := time.Since(copied.Until); age > history.CopyInterval {
				t.Errorf("the copy of %s ends %s ago", copied.Node, age)
			}
		}
	})
}

func TestCrashBesideAFloodLosesOnlyTheLastTwoSecondsOfIncidents(t *testing.T) {
	t.Parallel()
	const roundTrip, step, holdsPerStep = 20 * time.Millisecond, 100 * time.Millisecond, 100
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrioWith(t, "async", func(_ int, s *replication.Settings) {
			beforeQuestions(s, func(string) error { time.Sleep(roundTrip); return nil })
		})
		active, steps, note := c.nodes[0], 0, strings.Repeat("n", 400) // Long notes show a lag sooner.
		for ; steps < 60; steps++ {
			caller := nodetest.NewCaller(t, active.Connect(replication.Caller{}))
			caller.Greet(wire.ClientID(fmt.Sprintf("job%dx", steps), "host", strings.Repeat("x", 22)), 1)
			for i := range holdsPerStep {
				key := fmt.Sprint("order/", steps, "/", i)
				caller.Send("A+note=" + note + " 60 0 " + key)
				caller.Release(caller.ReceiveGrant(key), key)
			}
			caller.HangUp()
			active.run(t, fmt.Sprint("incident/", steps))
			time.Sleep(step)
		}

		active.dead.Store(true)
		active.Kill()
		time.Sleep(2 * copyTime)
		for _, standby := range c.nodes[1:] {
			if lost := time.Duration(steps-len(standby.runs())) * step; lost > history.CopyInterval+step {
				t.Errorf("the incidents of the last %s are lost", lost)
			}
		}
	})
}

func TestCopyThatKeepsFailingIsLoggedOnceAndDelaysNoOtherPeer(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		var blocked atomic.Bool
		core, logs := observer.New(zap.WarnLevel)
		c := startTrioWith(t, "async", func(node int, s *replication.Settings) {
			s.Options.Heartbeat = time.Second // Fewer heartbeats shorten the test.
			if node != 2 {
				return
			}
			s.Log = zap.New(core)
			beforeQuestions(s, func(to string) error {
				if to != trioAddrs[1] || !blocked.Load() {
					return nil
				}
				time.Sleep(2 * time.Second) // A firewall drops the packets.
				return context.DeadlineExceeded
			})
		})
		expectWarnings := func(want int) {
			t.Helper()
			warnings := logs.FilterField(zap.String("event", "history-not-copied"))
			if warnings.Len() != want || warnings.FilterField(zap.String("peer", trioAddrs[1])).Len() != want {
				t.Errorf("got the warnings %v, want %d about %s", warnings.All(), want, trioAddrs[1])
			}
		}

		for outage := range 2 {
			blocked.Store(true)
			for range 15 {
				c.nodes[0].run(t, "job")
				time.Sleep(copyTime)
				if got, want := len(c.nodes[2].runs()), len(c.nodes[0].runs()); got != want {
					t.Fatalf("got %d of %d records", got, want)
				}
			}
			if c.nodes[2].HasCopiedHistory() {
				t.Error("the copy counts as complete")
			}
			expectWarnings(outage)
			time.Sleep(90 * time.Second)
			expectWarnings(outage + 1)

			blocked.Store(false)
			time.Sleep(3 * copyTime)
		}
	})
}

func TestCopyResumesAtOnceAfterALinkWasCut(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", nil)
		c.nodes[2].cutOff.Store(true) // It loses a question, on a connection that then works again.
		time.Sleep(8 * time.Second)
		c.nodes[2].cutOff.Store(false)
		c.nodes[0].run(t, "job")
		time.Sleep(2 * copyTime)
		c.expectRuns("job", "job", "job")
	})
}

func TestNodeAsksForNoHistoryWhileItReadsItsFile(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		var questions atomic.Int32
		read := make(chan struct{})
		c := startTrioWith(t, "async", func(node int, s *replication.Settings) {
			if node == 1 {
				disk := new(memdisk.Dir)
				disk.Before(func(string, string) { <-read })
				s.History = disk
				beforeQuestions(s, func(string) error { questions.Add(1); return nil })
			}
		})
		c.nodes[0].run(t, "job")
		time.Sleep(copyTime)
		if got := questions.Load(); got > 0 || c.nodes[1].HasCopiedHistory() {
			t.Errorf("got %d questions, and the copy counts as complete: %t", got, c.nodes[1].HasCopiedHistory())
		}

		close(read)
		time.Sleep(copyTime)
		c.expectRuns("job", "job", "job")
	})
}
