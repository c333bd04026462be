package clustertest

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/replication/mutants"
)

// nextRelease builds a caddy of a release to come.
func nextRelease(t *testing.T) (binary string) {
	t.Helper()
	dir := t.TempDir()
	next := mutants.Load(t, filepath.Join("testdata", "next.txt"))
	overlay := next[0].Overlay(t, filepath.Join("..", ".."), dir)
	binary = filepath.Join(dir, "caddy.test")
	build := exec.Command("go", "test", "-c", "-ldflags=-s -w", "-overlay", overlay, "-o", binary, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the next release: %v\n%s", err, out)
	}
	return binary
}

func TestRollingUpgradeToTheNextRelease(t *testing.T) {
	t.Parallel()
	next := nextRelease(t)
	cluster := Start(t, Config{Options: "failback_delay 500ms"})
	callers := Call(t, cluster.Addrs()...)
	replace := func(node *Node, binary string) {
		t.Helper()
		node.Signal(syscall.SIGTERM)
		node.WantEnd()
		node.Binary = binary
		node.Start()
		cluster.AwaitWhole()
		callers.AwaitGrants()
	}
	for _, node := range cluster.Nodes {
		replace(node, next)
	}
	replace(cluster.Nodes[0], "") // and back
	callers.Stop().wantFlawless(t)
}
