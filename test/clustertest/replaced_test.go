package clustertest

import (
	"syscall"
	"testing"
)

// TestProcessesReplaceConnectionsWhileTheRoleMoves: each connection lasts for a second at
// most, and nobody notices.
func TestProcessesReplaceConnectionsWhileTheRoleMoves(t *testing.T) {
	t.Parallel()
	cluster := Start(t, Config{Options: "failback_delay 500ms\nmax_connection_age 1s"})
	callers := Call(t, cluster.Addrs()...)
	for _, node := range cluster.Nodes[:2] {
		callers.AwaitGrants()
		node.Signal(syscall.SIGTERM)
		node.WantEnd()
		callers.AwaitGrants()
		node.Start()
		cluster.AwaitWhole()
	}
	callers.AwaitConnections(20)
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
