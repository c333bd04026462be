package caddymodule

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// bubble runs a test in virtual time on one core, so the test must not be parallel. The race
// detector crashes when two cores run timers of one bubble: https://github.com/golang/go/issues/78156
func bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, test)
}
