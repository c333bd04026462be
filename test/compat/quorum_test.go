//go:build unix

package compat

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
)

// writeMode replaces the replication mode in a node's Caddyfile.
func writeMode(cluster *clustertest.Cluster, node *clustertest.Node, from, to string) {
	node.Write(strings.Replace(cluster.Config(node, cluster.Addrs()...), "replication "+from, "replication "+to, 1))
}

// awaitInStatus waits until the JSON of a node's status has the text.
func awaitInStatus(t *testing.T, node *clustertest.Node, text string) {
	t.Helper()
	clustertest.Eventually(t, func() error {
		status, err := node.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/status", "")
		if err == nil && !strings.Contains(status, text) {
			err = fmt.Errorf("%q is missing in the status of %s: %s", text, node.Addr, status)
		}
		return err
	})
}

// The cluster keeps its mode until the last node is upgraded, whichever node is active.
func TestRollingSwitchToQuorumWaitsForAnEarlierNode(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, clustertest.Config{
		Binaries: []string{firstRelease.program(t)}, Options: "replication sync\nfailback_delay 1h",
	})
	clients := startMixedCallers(t, firstRelease.program(t), cluster.Addrs()...)
	old := cluster.Nodes[0]
	for _, node := range cluster.Others(old) {
		writeMode(cluster, node, "sync", "quorum")
		node.Reload()
	}
	for range 2 {
		awaitInStatus(t, cluster.Nodes[1], "waiting for "+old.Addr+`"`)
		clients.awaitGrants()
		cluster.Active().HandOff()
		cluster.AwaitInSync()
	}
	writeMode(cluster, old, "sync", "quorum")
	replace(cluster, old, "")
	cluster.AwaitReplication("quorum")
	clients.awaitGrants()
	clients.wantFlawless()
}

// The first node of the list is rolled back. It would take the active role from any other cluster.
func TestRollingEarlierNodeRedirectsToAQuorum(t *testing.T) {
	t.Parallel()
	program := firstRelease.program(t)
	cluster := clustertest.Start(t, clustertest.Config{Options: "replication quorum\nfailback_delay 1ms"})
	old := cluster.Nodes[0]
	old.Stop()
	logged := len(old.Log())
	old.Binary = program
	writeMode(cluster, old, "quorum", "sync")
	old.Start()
	cluster.AwaitActive(cluster.Nodes[1])
	awaitInStatus(t, cluster.Nodes[1], "it does not run replication quorum")
	// These clients learn the other addresses from the earlier node.
	clients := startMixedCallers(t, program, old.Addr)
	clients.wantFlawless()

	// It must not take over even if it notices the leader's death before the other voter does.
	leader, follower := cluster.Nodes[1], cluster.Nodes[2]
	follower.Signal(syscall.SIGSTOP)
	leader.Kill()
	clustertest.Eventually(t, func() error {
		if !strings.Contains(old.Log()[logged:], "the active node is lost") {
			return errors.New("the earlier node has not noticed the leader's death")
		}
		return nil
	})
	follower.Signal(syscall.SIGCONT)
	awaitInStatus(t, follower, `"majority":false`)
	leader.Start()
	cluster.Active()
	if strings.Contains(old.Log()[logged:], "this node is active") {
		t.Error("the earlier node became active beside the quorum")
	}
}

// The earlier release leaves a quorum without committing its end, and ignores the end that this one commits.
func TestRollingMixedQuorumSwitchesToSync(t *testing.T) {
	t.Parallel()
	program := releases[1].program(t)
	mixes := [][]string{{program, "", ""}, {"", program, program}}
	for i, binaries := range effort.Of(mixes[:1], mixes) {
		t.Run([]string{"the earlier release leads", "this release leads"}[i], func(t *testing.T) {
			t.Parallel()
			cluster := clustertest.Start(t, clustertest.Config{Binaries: binaries, Options: "replication quorum\nfailback_delay 1ms"})
			cluster.AwaitActive(cluster.Nodes[0])
			clients := startMixedCallers(t, program, cluster.Addrs()...)
			for _, node := range cluster.Nodes {
				writeMode(cluster, node, "quorum", "sync")
				node.Reload()
			}
			cluster.AwaitReplication("sync")
			clients.awaitGrants()
			clients.wantFlawless()
		})
	}
}
