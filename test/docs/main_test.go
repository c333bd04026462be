package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/standard"

	_ "github.com/caddylock/caddylock"
	"github.com/caddylock/caddylock/test/conformance/godriver"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/environ"
)

const module = "github.com/caddylock/caddylock"

// Under the name caddy, the test binary is the program that xcaddy builds with this module alone.
// Under the name go-driver, it is the driver of the Go client.
func TestMain(m *testing.M) {
	switch filepath.Base(os.Args[0]) {
	case "caddy":
		caddycmd.Main()
	case "go-driver":
		godriver.Main()
	default:
		os.Exit(runTests(m))
	}
}

// commandBinary is the path of caddylock. This test binary could play that command too, but it
// initializes all of Caddy at each start.
var commandBinary string

func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "caddylock")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()

	commandBinary = filepath.Join(dir, "caddylock")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", commandBinary, module+"/client/cmd/caddylock")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "building caddylock: %v\n%s", err, out)
		return 1
	}

	environ.Isolate()
	environ.RestoreSignalsForChildren()
	effort.RaiseParallelism()
	return m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
