package replication_test

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
)

// A node whose peers were removed from its configuration serves alone. Nodes that still list it
// learn the reason.
func TestNodeThatLeftClusterRejectsFormerPeers(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, nil)
	a, b := nodes[0], nodes[1]
	var logs [2]*observer.ObservedLogs
	for i, n := range nodes {
		var core, observed = observer.New(zap.InfoLevel)
		n.log, logs[i] = zap.New(core), observed
		n.start()
	}
	awaitSettled(t, a, b)
	env := a.env()
	env.Cluster = replication.Cluster{}
	a.node.Reconfigure(env)
	eventually(t, "both nodes serve", func() bool { return a.node.Serving() && b.node.Serving() })
	eventually(t, "the former peer logs the rejection", func() bool {
		return logs[1].FilterMessage("a peer rejected this node: this node is not in its peers list").Len() == 1
	})
	eventually(t, "the former peer logs that it is alone", func() bool {
		return logs[1].FilterMessageSnippet("no peer is reachable").Len() == 1
	})
	if n := logs[0].FilterMessageSnippet("at its own address").Len(); n != 0 {
		t.Errorf("got %d self-check warnings from a node without an address, want 0", n)
	}
}
