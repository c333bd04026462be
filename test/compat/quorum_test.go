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

func TestRollingMixedQuorumSwitchesToSync(t *testing.T) {
	t.Parallel()
	eachOrder(t, func(t *testing.T, leader, follower string) {
		cluster := clustertest.Start(t, clustertest.Config{
			Binaries: []string{leader, follower, follower}, Options: "replication quorum\nfailback_delay 1ms",
		})
		cluster.AwaitActive(cluster.Nodes[0])
		clients := startMixedCallers(t, lastRelease.program(t), cluster.Addrs()...)
		switchMode(cluster, "quorum", "sync")
		clients.awaitGrants()
		clients.wantFlawless()
	})
}
