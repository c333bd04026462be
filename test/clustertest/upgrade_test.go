package clustertest

import (
	"path/filepath"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/mutants"
)

// nextRelease builds a caddy with the protocol changes in testdata/next.txt.
func nextRelease(t *testing.T) (binary string) {
	t.Helper()
	next := mutants.Load(t, filepath.Join("testdata", "next.txt"))
	return Build(t, next[0].Overlay(t, filepath.Join("..", ".."), t.TempDir()))
}

func TestRollingUpgradeToTheNextRelease(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts many processes")
	t.Parallel()
	next := nextRelease(t)
	cluster := Start(t, Config{Options: "failback_delay 500ms"})
	callers := Call(t, cluster.Addrs()...)
	replace := func(node *Node, binary string) {
		t.Helper()
		node.Binary = binary
		cluster.Restart(node)
		callers.AwaitGrants()
	}
	for _, node := range cluster.Nodes {
		replace(node, next)
	}
	replace(cluster.Nodes[0], "") // Roll one node back.
	callers.Stop().wantFlawless(t)
}
