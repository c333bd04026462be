package caddymodule

import (
	"fmt"
	"os"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	// What a custom Caddy is built from.
	_ "github.com/caddyserver/caddy/v2/modules/standard"
	_ "github.com/mholt/caddy-l4"

	"github.com/caddylock/caddylock/test/clustertest"
)

// asCaddy makes this test binary a caddy: process tests run it again as one.
const asCaddy = "CADDYLOCK_TEST_AS_CADDY"

func TestMain(m *testing.M) {
	if os.Getenv(asCaddy) != "" {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	os.Exit(runTests(m))
}

// scratch is a folder that is there until all tests have ended. Caddy may write to the log of a
// configuration for a moment after its test, which a folder of the test's own would not survive.
var scratch string

// runTests keeps every test, and every process of one, out of the user's own
// Caddy folders.
func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "caddymodule-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	useFolders(dir, os.Setenv)
	scratch = dir
	clustertest.OverlapWaits()
	return m.Run()
}
