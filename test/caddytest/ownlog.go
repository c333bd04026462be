package caddytest

import (
	"io"
	"os"
	"sync"
	"testing"
)

// ownLog replaces standard error with a file. All tests share that file, because Caddy keeps its log's
// writer from one configuration to the next. Panics still reach the real standard error.
var ownLog = sync.OnceValues(func() (*os.File, error) {
	file, err := os.CreateTemp("", "caddy*.log")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name()) // The open file stays usable.
	os.Stderr = file
	return file, nil
})

// HideLog keeps the log of a Caddy in the test's own process out of the output. Call it before Caddy
// gets a configuration, but not from TestMain, where it would hide Go's errors about flags.
func HideLog() error {
	_, err := ownLog()
	return err
}

// ShowLogOnFailure is like [HideLog]. If the test fails, it prints the lines from the time of the test.
func ShowLogOnFailure(tb testing.TB) {
	tb.Helper()
	file, err := ownLog()
	if err != nil {
		tb.Fatal(err)
	}
	size := func() int64 {
		info, err := file.Stat()
		if err != nil {
			tb.Fatal(err)
		}
		return info.Size()
	}

	before := size()
	tb.Cleanup(func() {
		if !tb.Failed() {
			return
		}
		start := max(before, size()-logTailBytes)
		text, _ := io.ReadAll(io.NewSectionReader(file, start, logTailBytes))
		tb.Logf("the end of Caddy's log during this test:\n%s", text)
	})
}
