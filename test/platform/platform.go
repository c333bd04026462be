// Package platform has what tests need to pass on other systems than Linux, and in containers. It uses
// the standard library only, because the client's tests import it.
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

// SkipUnlessRootOver skips a test unless it runs as root, and can give files to the user uid. The root
// of a container may be the only user of its namespace.
func SkipUnlessRootOver(tb testing.TB, uid int) {
	tb.Helper()
	if os.Geteuid() != 0 {
		tb.Skip("only root can act for another user")
	}
	if err := os.Chown(tb.TempDir(), uid, -1); err != nil {
		tb.Skipf("root cannot act for user %d here: %v", uid, err)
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
