package compat

import (
	"slices"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// The earlier node gets one lock in a snapshot or from its log, and the other in an entry.
func TestRollingLockWithANoteOutlastsAnEarlierNode(t *testing.T) {
	t.Parallel()
	eachMode(t, releases, func(t *testing.T, r *release, mode string) {
		config := clustertest.Config{Size: 2, Binaries: []string{"", r.program(t)}, Options: "failback_delay 1h\nreplication " + mode}
		if mode == "quorum" {
			config.Size = 3
		}
		cluster := clustertest.Start(t, config)
		current, earlier := cluster.Nodes[0], cluster.Nodes[1]

		activate(t, cluster, current)
		first := nodetest.TokenOf(t, nodetest.Dial(t, current.Addr).Call("A+note=demo 3000 0 first"))
		cluster.Restart(earlier)
		activate(t, cluster, current)
		second := nodetest.TokenOf(t, nodetest.Dial(t, current.Addr).Call("A+note=demo 3000 0 second"))

		for _, node := range slices.Backward(cluster.Nodes[:2]) {
			activate(t, cluster, node)
			c := nodetest.Dial(t, node.Addr)
			c.ExpectHolder(first, "first")
			c.ExpectHolder(second, "second")
		}
	})
}

func TestRollingBackKeepsALockWithANote(t *testing.T) {
	t.Parallel()
	eachRelease(t, releases, func(t *testing.T, r *release) {
		program := r.program(t)
		cluster := clustertest.Start(t, singleNode(""))
		node := cluster.Nodes[0]
		token := nodetest.TokenOf(t, nodetest.Dial(t, node.Addr).Call("A+note=demo 3000 0 k"))

		node.Stop()
		node.Binary = program
		startAll(cluster)
		wantHeld(t, node, heldLock{"k", token})
		wantNoDoubt(t, node)
	})
}
