package clustertest

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// Build compiles the test binary of the calling package with a go build overlay, and returns its
// path for use as [Node.Binary].
func Build(tb testing.TB, overlay string) string {
	tb.Helper()
	binary := filepath.Join(tb.TempDir(), "caddy.test")
	build := exec.Command("go", "test", "-c", "-ldflags=-s -w", "-overlay", overlay, "-o", binary, ".")
	if out, err := build.CombinedOutput(); err != nil {
		tb.Fatalf("building a patched caddy: %v\n%s", err, out)
	}
	return binary
}
