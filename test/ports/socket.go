package ports

import (
	"os"
	"runtime"
	"testing"
)

// maxTempDir is the longest TMPDIR that leaves room for the tests' folders and sockets. The path of a
// socket may have 103 bytes on macOS, and 107 on Linux.
const maxTempDir = 30

// SocketDir returns a temporary directory whose path is short enough for Unix sockets, unlike the
// result of [testing.T.TempDir].
func SocketDir(tb testing.TB) string {
	tb.Helper()
	parent := os.TempDir()
	if len(parent) > maxTempDir && runtime.GOOS != "windows" {
		parent = "/tmp"
	}
	dir, err := os.MkdirTemp(parent, "lock")
	if err != nil { // A sandbox may have no /tmp.
		dir, err = os.MkdirTemp("", "lock")
	}
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
