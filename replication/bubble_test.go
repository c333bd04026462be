package replication

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// raceDetector says that the tests are built with it.
var raceDetector bool

// bubble runs a test in virtual time. The race detector crashes when two cores run timers of
// one bubble at once. Other tests need two, for event loops, so the package is tested twice then.
func bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if raceDetector && runtime.GOMAXPROCS(0) > 1 {
		t.Skip("with the race detector this needs -cpu 1: https://github.com/golang/go/issues/78156")
	}
	synctest.Test(t, test)
}

// bubbleRun runs a subtest in virtual time.
func bubbleRun(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { bubble(t, test) })
}
