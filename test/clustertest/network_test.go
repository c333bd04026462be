package clustertest

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// isolated returns a network for the test, or nil if the test has run in another
// process.
func isolated(t *testing.T) *Network {
	t.Helper()
	network, _ := Isolated(t, "-test.run", "^"+t.Name()+"$", "-test.v")
	return network
}

func TestProcessRejoinsAfterBeingUnplugged(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for the timeouts of real processes")
	network := isolated(t)
	if network == nil {
		return
	}
	cluster := Start(t, Config{Options: "failure_timeout 1s", Network: network})
	callers := Call(t, cluster.Addrs()...)
	active := cluster.Active()
	network.Unplug(active)
	callers.AwaitGrants()
	network.Plug(active)
	cluster.AwaitInSync()
	callers.AwaitGrants()
	callers.Stop().wantNoFailure(t)
}

func TestProcessesConvergeAfterAPartition(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for the timeouts of real processes")
	network := isolated(t)
	if network == nil {
		return
	}
	cluster := Start(t, Config{Options: "failure_timeout 1s", Network: network})
	callers := Call(t, cluster.Addrs()...)
	network.Partition(cluster.Nodes...)
	poll.UntilNil(t, func() error {
		if got := len(cluster.ActiveNodes()); got != len(cluster.Nodes) {
			return fmt.Errorf("%d nodes are active, want all", got)
		}
		return nil
	})
	callers.AwaitGrants()
	network.Heal(cluster.Nodes...)
	cluster.AwaitInSync()
	callers.AwaitGrants()
	callers.Stop().wantNoFailure(t)
}
