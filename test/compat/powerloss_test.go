package compat

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// The lease is half of max_lease, so a doubt shows for decades which of the two it follows.
const (
	powerLossOptions = "replication sync\nmax_lease 600000h\nfailback_delay 1h"
	powerLossLease   = 300000 * time.Hour
)

var bootInManifest = regexp.MustCompile(`"Boot":\d+`)

// changeBoot makes a killed node believe that its machine has restarted. Only on Linux does a node note the boot.
func changeBoot(t *testing.T, node *clustertest.Node) {
	t.Helper()
	slots, manifest, err := journal.ReadSlots(journal.OSDir(journalFile(node, "")), "manifest")
	if err == nil {
		err = slots.Write(bootInManifest.ReplaceAll(manifest, []byte(`"Boot":1`)))
	}
	if err != nil {
		t.Fatal(err)
	}
}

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

func stagePowerLoss(t *testing.T, cluster *clustertest.Cluster) string {
	active, standby := cluster.Nodes[0], cluster.Nodes[1]
	activate(t, cluster, active)
	nodetest.Dial(t, active.Addr).Acquire(fmt.Sprintf("%.0f", powerLossLease.Seconds()), "held")
	poll.Until(t, "the manifest has the lease", func() bool {
		return strings.Contains(readFile(t, journalFile(active, "manifest")), fmt.Sprintf(`"UsedLease":%d`, powerLossLease))
	})
	standby.Kill()
	active.Kill()
	changeBoot(t, standby)
	changeBoot(t, active)

	startAll(cluster)
	activate(t, cluster, active)
	began, _ := awaitDoubt(t, active)
	awaitDoubtForTheLease(t, active)
	awaitDoubtForTheLease(t, standby)

	// After a kill, any other machine would find a second power loss in the record.
	standby.Stop()
	active.Stop()
	return began
}

func checkDoubtsForTheLease(t *testing.T, cluster *clustertest.Cluster, began string) {
	startAll(cluster)
	for _, node := range cluster.Nodes {
		wantDoubtSince(t, node, began)
		awaitDoubtForTheLease(t, node)
	}
	awaitReply(t, cluster.Active(), "A 1 try probe", "A ")
	nodetest.Dial(t, cluster.Active().Addr).Expect("A 1 try held", "T held")
}
