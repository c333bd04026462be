package ports

import (
	"os"
	"testing"
)

// SocketDir returns a temporary directory for Unix sockets. Their paths may have 103 bytes on macOS,
// where TMPDIR takes half of that and [testing.T.TempDir] adds the test's name.
func SocketDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "lock")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
