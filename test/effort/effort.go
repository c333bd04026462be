// Package effort sorts tests into tiers. The variable CADDYLOCK_FULL_TESTS selects one:
//
//	unset   the quick tests, which need only Go
//	ci      also the tests that call [SkipIfQuick]; .ci/run sets it
//	small   also the tests that call [SkipUnlessFull]
//	1       all tests, at the full sizes of [Of]; .ci/release sets it
//
// It uses the standard library only, because the client's tests import it.
package effort

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// Of returns the size of a test, such as its number of seeds or its duration. That is full if
// CADDYLOCK_FULL_TESTS is 1, and quick otherwise. A full run must check all that a quick one does.
func Of[T any](quick, full T) T {
	if os.Getenv("CADDYLOCK_FULL_TESTS") == "1" {
		return full
	}
	return quick
}

// Quick reports whether only the quick tests run. That is not so with -run, because a test that was asked
// for by name must not seem to pass. Call it after the flags are parsed.
func Quick() bool {
	return os.Getenv("CADDYLOCK_FULL_TESTS") == "" && flag.Lookup("test.run").Value.String() == ""
}

// SkipIfQuick leaves a test to .ci/run. It is for tests that need more than Go, start real processes,
// or take seconds.
func SkipIfQuick(tb testing.TB) {
	tb.Helper()
	if Quick() {
		tb.Skip("this test is slow or needs more than Go; set CADDYLOCK_FULL_TESTS=ci to run it")
	}
}

// SkipUnlessFull leaves a test to .ci/release. why names its cost, such as "compiles an
// earlier release". With CADDYLOCK_FULL_TESTS=small the test runs too, while [Of] returns the quick
// sizes. That suits the race detector.
func SkipUnlessFull(tb testing.TB, why string) {
	tb.Helper()
	if level := os.Getenv("CADDYLOCK_FULL_TESTS"); level != "1" && level != "small" {
		tb.Skipf("this test %s; set CADDYLOCK_FULL_TESTS=1 to run it", why)
	}
}

// minParallel keeps two cores busy with tests that mostly wait.
const minParallel = 8

// RaiseParallelism raises the default of -parallel on machines with few cores. TestMain calls it in
// packages whose tests mostly wait for timeouts or for other processes. It does not suit a package that
// runs clusters in its own process, because busy tests would delay their heartbeats.
func RaiseParallelism() {
	_ = flag.Set("test.parallel", strconv.Itoa(max(minParallel, runtime.GOMAXPROCS(0))))
}
