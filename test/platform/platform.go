// Package platform has what tests need to pass on other systems than Linux. It uses the standard
// library only, because the client's tests import it.
package platform

import (
	"os"
	"runtime"
	"testing"
)

// SkipOnWindows skips a test that cannot pass there. why names its need, such as "sends signals".
func SkipOnWindows(tb testing.TB, why string) {
	tb.Helper()
	if runtime.GOOS == "windows" {
		tb.Skipf("this test does not run on Windows, because it %s", why)
	}
}

// LogDir returns a temporary directory for the logs of a Caddy in the test's own process. Caddy may
// reopen a log after it has stopped. Windows cannot delete an open file, so [testing.T.TempDir] would
// fail the test.
func LogDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "logs")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
