package caddymodule

import (
	"fmt"
	"os"
	"testing"

	"github.com/caddyserver/caddy/v2"
	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/environ"
)

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	os.Exit(runTests(m))
}

// scratch is a directory that outlives all tests. Caddy may write to a log shortly after a test
// ends, which would break the cleanup of t.TempDir.
var scratch string

// runTests keeps the tests and their child processes out of the user's Caddy directories.
func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "caddymodule-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	useDirs(dir, os.Setenv)
	scratch = dir
	effort.RaiseParallelism()
	environ.Isolate()
	caddy.DefaultAdminListen = "localhost:2019" // Caddy has read CADDY_ADMIN already.
	return m.Run()
}
