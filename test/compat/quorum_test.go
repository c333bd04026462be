package compat

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
)

// writeMode replaces the replication mode in a node's Caddyfile.
func writeMode(cluster *clustertest.Cluster, node *clustertest.Node, from, to string) {
	node.Write(strings.Replace(cluster.Config(node, cluster.Addrs()...), "replication "+from, "replication "+to, 1))
}

// switchMode reloads all nodes with another replication mode, and waits until it is in force.
func switchMode(cluster *clustertest.Cluster, from, to string) {
	for _, node := range cluster.Nodes {
		writeMode(cluster, node, from, to)
		node.Reload()
	}
	cluster.AwaitReplication(to)
}

// awaitInStatus waits until the JSON of a node's status has the text.
func awaitInStatus(t *testing.T, node *clustertest.Node, text string) {
	t.Helper()
	poll.UntilNil(t, func() error {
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

// Release 0.2 leaves a quorum without committing its end, and ignores the end that later ones commit.
func TestRollingMixedQuorumSwitchesToSync(t *testing.T) {
	t.Parallel()
	eachRelease(t, since("0.2"), func(t *testing.T, r *release) {
		eachOrder(t, r, func(t *testing.T, leader, follower string) {
			cluster := clustertest.Start(t, clustertest.Config{
				Binaries: []string{leader, follower, follower}, Options: "replication quorum\nfailback_delay 1ms",
			})
			cluster.AwaitActive(cluster.Nodes[0])
			clients := startMixedCallers(t, r.program(t), cluster.Addrs()...)
			switchMode(cluster, "quorum", "sync")
			clients.awaitGrants()
			clients.wantFlawless()
		})
	})
}
