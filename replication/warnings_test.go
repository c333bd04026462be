package replication_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestDeadlockIsLoggedOnceAndEndsWithItsWaits(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		ann, bob := h.ConnectFrom("192.0.2.1:1"), h.ConnectFrom("192.0.2.1:2")
		ann.Exchange("A 60 0 a\n")
		bob.Exchange("A 60 0 b\n")
		ann.Send("A 60 12 b")
		bob.Send("A 60 12 a")
		for _, want := range []int{0, 1, 1, 0} {
			time.Sleep(3500 * time.Millisecond)
			synctest.Wait()
			if got := h.Node.Stats().Deadlocks; len(got) != want {
				t.Fatalf("got %+v, want %d deadlocks", got, want)
			}
		}
		if got := h.Logged("possible-deadlock"); got != 1 {
			t.Errorf("got %d log lines, want 1", got)
		}
	})
}

func TestEveryReachedLimitIsNamed(t *testing.T) {
	t.Parallel()
	var manyKeys strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&manyKeys, "A 60 0 %d\n", i)
	}
	oneKey := hosttest.QuotaFor("", access.Quota{MaxKeys: 1})
	anyKey := []access.Grant{{Right: access.Acquire, Prefix: true}}
	for limit, c := range map[string]struct {
		change   func(*replication.Options)
		requests string
	}{
		"max_keys":            {func(o *replication.Options) { o.MaxKeys = 1 }, "A 9 0 a\nA 9 0 b\n"},
		"max_waiters":         {func(o *replication.Options) { o.MaxWaiters = 1 }, "A 9 0 a\nA 9 0 a\nA 9 0 a\n"},
		"max_waiters_per_key": {func(o *replication.Options) { o.MaxWaitersPerKey = 1 }, "A 9 0 a\nA 9 0 a\nA 9 0 a\n"},
		"max_key_bytes":       {func(o *replication.Options) { o.MaxKeyBytes = 1 }, "A 9 0 long\n"},
		"max_lease":           {func(o *replication.Options) { o.MaxLease = time.Second }, "A 9 0 a\n"},
		"max_connections":     {func(o *replication.Options) { o.MaxConnections = 1 }, "P\n"},
		"memory":              {func(o *replication.Options) { o.Memory = 256 << 10 }, manyKeys.String()},
		"quota": {func(o *replication.Options) {
			o.Access = (&access.Policy{Grants: anyKey, Quotas: []access.PatternQuota{oneKey}}).Rules()
		}, "A 9 0 a\nA 9 0 b\n"},
	} {
		hosttest.BubbleRun(t, limit, func(t *testing.T) {
			h := hosttest.NewHost(t)
			c.change(&h.Options)
			h.Start()
			for range 2 {
				h.ConnectAsync().Exchange(c.requests)
				time.Sleep(2 * time.Second)
			}
			reached := slices.DeleteFunc(h.Node.Stats().Limits, func(l replication.ReachedLimit) bool { return l.Refused == 0 })
			if len(reached) != 1 || reached[0].Name != limit || h.Logged("limit-reached") != 1 {
				t.Errorf("got %+v and %d log lines, want this limit and one line", reached, h.Logged("limit-reached"))
			}
		})
	}
}

func monitorJob(o *replication.Options) { o.Monitor = &replication.Monitor{"job": time.Hour} }

func runJob(c *nodetest.Caller) {
	release := "R " + c.Acquire("60", "job") + " job"
	c.Expect(release, release)
}

func TestLastGrantSurvivesReloadsAndRestarts(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		monitorJob(&h.Options)
		want := replication.MonitoredKey{Key: "job", Interval: time.Hour, Since: time.Now().UTC()}
		h.Start()
		for i, step := range []func(){
			h.Kill, func() { want.LastGrant = time.Now().UTC(); runJob(h.Connect()); h.MustStop() },
			h.Reload, func() { want.LastGrant = time.Now().UTC(); runJob(h.Connect()) }, h.Kill,
		} {
			step()
			if time.Sleep(time.Minute); h.HasStopped() {
				h.Start()
			}
			if got := h.Node.Stats().Monitored; !slices.Equal(got, []replication.MonitoredKey{want}) {
				t.Fatalf("step %d: got %+v, want %+v", i, got, want)
			}
		}
	})
}

func TestLastGrantMovesToANewStorage(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		monitorJob(&h.Options)
		h.Start()
		runJob(h.Connect())
		time.Sleep(time.Minute)
		want := h.Node.Stats().Monitored
		h.Storage = new(memstorage.Storage)
		h.Reload()
		h.MustStop()
		h.Start()
		if got := h.Node.Stats().Monitored; !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestDamagedLastGrantsAreReportedAndReplaced(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		monitorJob(&h.Options)
		h.Start()
		runJob(h.Connect())
		h.MustStop()
		h.Storage.Put("last-grants", strings.Replace(h.Storage.Get("last-grants"), `"T":`, `"T":1`, 1))
		time.Sleep(time.Minute)
		want := []replication.MonitoredKey{{Key: "job", Interval: time.Hour, LastGrant: time.Now().UTC(), Since: time.Now().UTC()}}
		h.Start()
		runJob(h.Connect())
		h.MustStop()
		h.Start()
		if got, warnings := h.Node.Stats().Monitored, h.Logged("last-grants-unreadable"); !slices.Equal(got, want) || warnings != 1 {
			t.Errorf("got %+v and %d warnings, want %+v and one", got, warnings, want)
		}
	})
}

// awaitLastGrant waits until a node reports a grant that was made between two times.
func awaitLastGrant(t *testing.T, n *hosttest.ClusterNode, from, to time.Time) {
	t.Helper()
	poll.Until(t, "the node knows the last grant", func() bool {
		last := n.Node.Stats().Monitored[0].LastGrant
		return !last.Before(from.Add(-10*time.Millisecond)) && !last.After(to.Add(10*time.Millisecond))
	})
}

func TestJournalKeepsLastGrantOfReleasedLock(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		n := hosttest.NewJournaledCluster(t, 1, monitorJob)[0]
		n.Peers = nil
		n.Start()
		from := time.Now()
		runJob(n.Caller())
		to := time.Now()
		n.Kill()
		n.Start()
		awaitLastGrant(t, n, from, to)
	})
}

func TestNodeLearnsOfGrantThatItMissed(t *testing.T) {
	t.Parallel()
	for _, quorum := range []bool{false, true} {
		t.Run(fmt.Sprint("quorum=", quorum), func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) { monitorJob(o); o.Quorum = quorum }))
				nodes[2].Stop()
				from := time.Now()
				runJob(nodes[0].Caller())
				to := time.Now()
				nodes[2].Start()
				for _, n := range nodes {
					awaitLastGrant(t, n, from, to)
				}
			})
		})
	}
}
