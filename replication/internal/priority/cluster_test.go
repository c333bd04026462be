package priority_test

import (
	"context"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestHighestPriorityBecomesActive(t *testing.T) {
	t.Parallel()
	hosttest.StartCluster(t, 3, nil)
}

func TestLockSurvivesFailover(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartCluster(t, 3, nil)
		c := hosttest.NewLockClient(t, nodes)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		lock, err := c.Acquire(ctx, "k")
		if err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the standby has the lock", func() bool { return nodes[1].Node.Status().Position.Index > 0 })
		nodes[0].Kill()
		hosttest.AwaitSettled(t, nodes[1], nodes[2])
		if _, err := c.TryAcquire(ctx, "k"); err == nil {
			t.Error("a held key was granted after a failover")
		}
		if err := lock.Release(ctx); err != nil {
			t.Errorf("releasing after a failover: %v", err)
		}
		next, err := c.Acquire(ctx, "k")
		if err != nil || next.Token() <= lock.Token() {
			t.Errorf("next acquire: got %v, %v; want a greater token", next, err)
		}
	})
}

func TestPlannedStopHandsOff(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartCluster(t, 2, nil)
		c := hosttest.NewLockClient(t, nodes)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		lock, err := c.Acquire(ctx, "k")
		if err != nil {
			t.Fatal(err)
		}
		nodes[0].Stop()
		hosttest.AwaitSettled(t, nodes[1])
		if err := lock.Release(ctx); err != nil {
			t.Errorf("releasing after a handoff: %v", err)
		}
		nodes[0].Start()
		hosttest.AwaitSettled(t, nodes[0], nodes[1])
		if _, err := c.Acquire(ctx, "k"); err != nil {
			t.Error(err)
		}
	})
}

func TestPlannedStopIsNotLoggedAsFailure(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, func(o *replication.Options) { o.FailureTimeout = time.Minute })
		core, logs := observer.New(zapcore.InfoLevel)
		nodes[0].Log = zap.New(core)
		for _, n := range nodes {
			n.Start()
		}
		for range 5 {
			hosttest.AwaitSettled(t, nodes[0], nodes[1])
			logs.TakeAll()
			nodes[1].Stop()
			poll.Until(t, "the active node notices the stop", func() bool { return logs.FilterMessageSnippet("a peer ").Len() > 0 })
			if logs.FilterMessage("a peer has stopped").Len() != 1 {
				t.Errorf("got log %v, want one line about a stopped peer", logs.All())
			}
			nodes[1].Start()
		}
	})
}

// A node that was reconfigured without its peers, despite the refusal, leaves the locks to them. Nodes that
// still list it learn the reason.
func TestNodeThatLeftClusterRejectsFormerPeers(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, nil)
		a, b := nodes[0], nodes[1]
		var logs [2]*observer.ObservedLogs
		for i, n := range nodes {
			var core, observed = observer.New(zap.InfoLevel)
			n.Log, logs[i] = zap.New(core), observed
			n.Start()
		}
		hosttest.AwaitSettled(t, a, b)
		settings := a.Settings()
		settings.Cluster = replication.Cluster{Dial: a.Dial}
		a.Node.Reconfigure(settings)
		poll.Until(t, "the former peer serves", b.Node.Serving)
		poll.Until(t, "the former peer logs the rejection", func() bool {
			return logs[1].FilterMessage("a peer rejected this node: this node is not in its peers list").Len() == 1
		})
		poll.Until(t, "the former peer logs that it is alone", func() bool {
			return logs[1].FilterMessageSnippet("no peer is reachable").Len() == 1
		})
		if a.Node.Serving() {
			t.Error("both nodes serve")
		}
		if n := logs[0].FilterMessageSnippet("at its own address").Len(); n != 0 {
			t.Errorf("got %d self-check warnings from a node without an address, want 0", n)
		}
	})
}
