package clustertest

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// Build compiles the test binary of the calling package with a go build overlay, and returns its
// path for use as [Node.Binary]. The binary stays in the directory "build", so that Go links it again
// only after a change.
func Build(tb testing.TB, overlay string) string {
	tb.Helper()
	binary, err := filepath.Abs(filepath.Join("build", tb.Name()+".test"))
	if err != nil {
		tb.Fatal(err)
	}
	build := exec.Command("go", "test", "-c", "-ldflags=-s -w", "-overlay", overlay, "-o", binary, ".")
	if out, err := build.CombinedOutput(); err != nil {
		tb.Fatalf("building a patched caddy: %v\n%s", err, out)
	}
	return binary
}
