package hosttest

import (
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/caddylock/caddylock/test/watchdog"
)

// raceDetector reports whether the tests were built with the race detector.
var raceDetector bool

// Bubble runs a test in virtual time. The race detector crashes when two cores run the timers of
// one bubble, while event loops need two cores. With the race detector the test therefore skips
// itself on several cores, and .ci/race runs it again with -cpu 1.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if raceDetector && runtime.GOMAXPROCS(0) > 1 {
		t.Skip("with the race detector this needs -cpu 1: https://github.com/golang/go/issues/78156")
	}
	synctest.Test(t, func(t *testing.T) {
		watchdog.Watch(t)
		test(t)
	})
}

// BubbleRun runs a subtest in virtual time.
func BubbleRun(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Bubble(t, test) })
}
