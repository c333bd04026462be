package clustertest

import (
	"testing"
)

// Connections last at most a second here, and the callers must not notice.
func TestProcessesReplaceConnectionsDuringHandoffs(t *testing.T) {
	t.Parallel()
	cluster := Start(t, Config{Options: "failback_delay 500ms\nmax_connection_age 1s"})
	callers := Call(t, cluster.Addrs()...)
	for _, node := range cluster.Nodes[:2] {
		callers.AwaitGrants()
		node.Stop()
		callers.AwaitGrants()
		node.Start()
		cluster.AwaitInSync()
	}
	callers.AwaitConnections(20)
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
