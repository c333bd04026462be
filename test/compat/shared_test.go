package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// heldLock is a lock that outlives its connection.
type heldLock struct{ key, token string }

// holdLocks takes two shared locks of one key, and then an exclusive lock.
func holdLocks(t *testing.T, n *clustertest.Node) (locks []heldLock) {
	t.Helper()
	awaitReply(t, n, "A 0.001/* try probe", "A ")
	for _, l := range []struct{ lease, key string }{{"600/2", "pool"}, {"600/*", "pool"}, {"600", "sole"}} {
		locks = append(locks, heldLock{l.key, nodetest.TokenOf(t, nodetest.Dial(t, n.Addr).Call("A "+l.lease+" try "+l.key))})
	}
	return locks
}

// awaitReply repeats a request until the reply has the prefix.
func awaitReply(t *testing.T, n *clustertest.Node, request, prefix string) {
	t.Helper()
	// A starting node listens for a moment to see whether its port is free, and then resets its callers.
	poll.UntilNil(t, func() error {
		_, err := nodetest.Ask(n.Addr, poll.Timeout, "P")
		return err
	})
	c := nodetest.Dial(t, n.Addr)
	poll.UntilNil(t, func() error {
		if got := c.Call(request); !strings.HasPrefix(got, prefix) {
			return fmt.Errorf("%s: got %q, want %q", request, got, prefix)
		}
		return nil
	})
}

func wantHeld(t *testing.T, n *clustertest.Node, locks ...heldLock) {
	t.Helper()
	for _, l := range locks {
		awaitReply(t, n, "K "+l.token+" 600 "+l.key, "K "+l.token)
	}
}

// rolledBack returns a cluster whose first node runs the earlier commit, and has joined after
// holdLocks. The second node is active.
func rolledBack(t *testing.T, size int, options string) (*clustertest.Cluster, []heldLock) {
	t.Helper()
	program := firstRelease.program(t)
	cluster := clustertest.Start(t, clustertest.Config{Size: size, Options: "replication sync\nfailback_delay 100ms\n" + options})
	old, active := cluster.Nodes[0], cluster.Nodes[1]
	old.Stop()
	cluster.AwaitActive(active)
	cluster.AwaitInSync()
	locks := holdLocks(t, active)
	old.Binary = program
	old.Start()
	awaitWithheld(t, cluster, active)
	t.Cleanup(func() {
		if log := old.Log(); strings.Contains(log, "malformed") {
			t.Errorf("the earlier node could not read a frame:\n%s", log)
		}
	})
	return cluster, locks
}

// awaitWithheld waits until the node is active, and its status names a peer without a copy.
func awaitWithheld(t *testing.T, cluster *clustertest.Cluster, active *clustertest.Node) {
	t.Helper()
	cluster.AwaitActive(active)
	poll.UntilNil(t, func() error {
		out, _ := (&prober{t: t, active: active}).lock("status").CombinedOutput()
		if !strings.Contains(string(out), "no copy") {
			return fmt.Errorf("the status does not mention a withheld copy:\n%s", out)
		}
		return nil
	})
}

func TestRollingUpgradeEnablesSharedLocks(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, clustertest.Config{
		Size: 2, Binaries: []string{"", firstRelease.program(t)}, Options: "replication sync\nfailback_delay 100ms",
	})
	first, second := cluster.Nodes[0], cluster.Nodes[1]
	cluster.AwaitActive(first)
	awaitReply(t, first, "A 600/2 try pool", "E A old-peer pool")
	replace(cluster, second, "")
	locks := holdLocks(t, first)
	first.Kill()
	wantHeld(t, second, locks...)
}

// The earlier node comes first in the list, so its own rules would make it active at each step.
func TestRollingBackWaitsForSharedLocks(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*clustertest.Node){"crash": (*clustertest.Node).Kill, "stop": (*clustertest.Node).Stop} {
		t.Run(name, func(t *testing.T) {
			cluster, locks := rolledBack(t, 3, "")
			old, last := cluster.Nodes[0], cluster.Nodes[2]
			end(cluster.Nodes[1])
			awaitWithheld(t, cluster, last)
			wantHeld(t, last, locks...)

			old.Stop()
			last.Stop()
			last.Start()
			cluster.AwaitActive(last)
			old.Start()
			awaitWithheld(t, cluster, last)
			for _, l := range locks[:2] {
				awaitReply(t, last, "R "+l.token+" "+l.key, "R ")
			}
			cluster.AwaitActive(old)
			wantHeld(t, old, locks[2])
		})
	}
}

func TestRollingBackSetsAsideStateWithSharedLocks(t *testing.T) {
	t.Parallel()
	program := firstRelease.program(t)
	cluster := clustertest.Start(t, clustertest.Config{Size: 1})
	node := cluster.Nodes[0]
	locks := holdLocks(t, node)
	replace(cluster, node, "")
	wantHeld(t, node, locks...)
	replace(cluster, node, program)
	if got := locksOf(t, node); got != "" || !strings.Contains(node.Log(), "state.unreadable") {
		t.Errorf("got locks %q, want none and a file set aside:\n%s", got, node.Log())
	}
}
