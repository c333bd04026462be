package compat

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// The lease is half of max_lease, so a doubt shows for decades which of the two it follows.
const (
	powerLossOptions = "replication sync\nmax_lease 600000h\nfailback_delay 1h"
	powerLossLease   = 300000 * time.Hour
)

// awaitDoubtForTheLease waits until the node's doubt lasts for powerLossLease.
func awaitDoubtForTheLease(t *testing.T, node *clustertest.Node) {
	t.Helper()
	poll.UntilNil(t, func() error {
		var status struct {
			Doubt struct{ Since, Until time.Time }
		}
		getJSON(t, node, "/lock/status", &status)

		// Each start counts the lease again, so the age of the record adds to it.
		age := max(0, time.Since(status.Doubt.Since))
		lasts := status.Doubt.Until.Sub(status.Doubt.Since)
		if (lasts - age - powerLossLease).Abs() > time.Hour {
			return fmt.Errorf("%s has the doubt %+v, want one that ends in %s", node.Addr, status.Doubt, powerLossLease)
		}
		return nil
	})
}

// checkDoubtsForTheLease gets a pair that has served on after a power loss, as releases before 0.17 do.
func checkDoubtsForTheLease(t *testing.T, cluster *clustertest.Cluster, began string) {
	startAll(cluster)
	for _, node := range cluster.Nodes {
		wantDoubtSince(t, node, began)
		awaitDoubtForTheLease(t, node)
	}
	awaitReply(t, cluster.Active(), "A 1 try probe", "A ")
	nodetest.Dial(t, cluster.Active().Addr).Expect("A 1 try held", "T held")
}
