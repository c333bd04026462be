package replication_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestRunningClusterSwitchesBetweenModes(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, nil))
		h := hosttest.HoldLocks(t, nodes, 20)
		for _, mode := range []string{"quorum", "sync", "quorum", "async"} {
			for _, n := range nodes {
				n.Options.Sync, n.Options.Quorum = mode == "sync", mode == "quorum"
				n.MustReload()
				h.Acquire()
			}
			for _, n := range nodes {
				n.AwaitStatus("runs "+mode, func(s replication.Status) bool { return s.Replication == mode && s.Switching == "" })
			}
			hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
			h.Acquire()
			for _, n := range nodes {
				h.ExpectHeldAt(n)
			}
		}
	})
}

// A node switches on another goroutine. Until that runs, it sees no active peer, and no other candidate.
func TestStandbyThatEntersTheQuorumLateDoesNotBecomeActive(t *testing.T) {
	t.Parallel()
	for late := 1; late <= 2; late++ {
		hosttest.Bubble(t, func(t *testing.T) {
			var delay atomic.Int64
			core, logs := observer.New(zap.InfoLevel)
			nodes := hosttest.NewJournaledCluster(t, 3, nil)
			nodes[late].Log = zap.New(core)
			nodes[late].Go = func(f func()) { time.AfterFunc(time.Duration(delay.Load()), f) }
			hosttest.StartAll(t, nodes)
			h := hosttest.HoldLocks(t, nodes, 3)

			delay.Store(int64(300 * time.Millisecond))
			logs.TakeAll()
			for _, n := range nodes {
				n.Options.Quorum = true
				n.MustReload()
			}
			nodes[late].AwaitStatus("runs quorum", func(s replication.Status) bool { return s.Replication == "quorum" })
			delay.Store(0)
			for _, line := range logs.All() {
				event := line.ContextMap()["event"]
				if event == "quorum-entered" {
					break
				}
				if event == "became-active" {
					t.Errorf("node %d became active before it entered the quorum", late)
				}
			}

			hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
			h.ExpectHeldAt(nodes[late])
		})
	}
}

// A rolling update waits for each restarted node, and relies on it while the next one is down.
func TestStandbyThatAwaitsAQuorumReportsTheModeOfTheActiveNode(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, nil))
		active, standby := nodes[0], nodes[1]
		standby.Options.Quorum = true
		standby.MustReload()
		for _, mode := range []string{"async", "sync"} {
			active.Options.Sync = mode == "sync"
			active.MustReload()
			standby.AwaitStatus("runs "+mode, func(s replication.Status) bool { return s.Replication == mode && s.Switching != "" })
		}
	})
}

func TestNodeRestartedIntoQuorumKeepsACopyUntilTheSwitch(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, nil))
		h := hosttest.HoldLocks(t, nodes, 5)
		for _, n := range slices.Backward(nodes) {
			n.Stop()
			h.Acquire()
			n.Options.Quorum = true
			n.Start()
			hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
			h.ExpectHeldAt(n)
		}
		nodes[0].AwaitVoters(3)
	})
}
