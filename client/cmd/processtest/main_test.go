//go:build unix

package processtest

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	_ "github.com/caddylock/caddylock/caddymodule/command" // registers the server and "caddy lock"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/environ"
	"github.com/caddylock/caddylock/test/leaks"
)

// clientBinary is the path of caddylock. All tests share one build.
var clientBinary string

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	flag.Parse()
	if effort.Quick() {
		fmt.Println("these tests start many processes; set CADDYLOCK_FULL_TESTS=ci to run them")
		return
	}
	os.Exit(runTests(m))
}

func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "caddylock")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()

	clientBinary = filepath.Join(dir, "caddylock")
	build := exec.Command("go", "build", "-buildvcs=false", "-tags=nethttpomithttp2",
		"-ldflags=-s -w -X main.version=1.2.3", "-o", clientBinary, "../caddylock")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "building caddylock: %v\n%s", err, out)
		return 1
	}

	environ.RestoreSignalsForChildren()
	effort.RaiseParallelism()
	return leaks.Run(m)
}

// usesCaddyLock reports whether the tests run "caddy lock" instead of caddylock. Only this test
// binary has the race detector, or the patch of a mutant, which is tested with full effort.
func usesCaddyLock() bool {
	info, ok := debug.ReadBuildInfo()
	detectsRaces := ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	return detectsRaces || effort.Of(false, true) || os.Getenv("CADDYLOCK_BINARY") != ""
}
