package clustertest

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// Connections last at most a second here, and the callers must not notice.
func TestProcessesReplaceConnectionsDuringHandoffs(t *testing.T) {
	effort.SkipUnlessFull(t, "keeps a cluster busy for seconds")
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
