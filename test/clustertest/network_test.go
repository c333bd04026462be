package clustertest

import (
	"testing"
)

// isolated returns a network for the test, or nil if the test has run in another
// process.
func isolated(t *testing.T) *Network {
	t.Helper()
	network, _ := Isolated(t, "-test.run", "^"+t.Name()+"$", "-test.v")
	return network
}

func TestProcessThatIsCutOffFollowsWhenItIsBack(t *testing.T) {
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
	cluster.AwaitWhole()
	callers.AwaitGrants()
	callers.Stop().wantNoFailure(t)
}

func TestProcessesThatAreCutOffFromEachOtherAgreeAfterwards(t *testing.T) {
	network := isolated(t)
	if network == nil {
		return
	}
	cluster := Start(t, Config{Options: "failure_timeout 1s", Network: network})
	callers := Call(t, cluster.Addrs()...)
	network.Part(cluster.Nodes...)
	cluster.AwaitActives(len(cluster.Nodes))
	callers.AwaitGrants()
	network.Join(cluster.Nodes...)
	cluster.AwaitWhole()
	callers.AwaitGrants()
	callers.Stop().wantNoFailure(t)
}
