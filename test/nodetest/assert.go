package nodetest

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// Await calls wait, and fails the test if it does not return in time. The test goes on then, so that
// a cleanup can finish.
func Await(tb testing.TB, what string, wait func()) {
	tb.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		wait()
	}()
	select {
	case <-done:
	case <-time.After(poll.Timeout):
		tb.Errorf("timed out after %s waiting until %s", poll.Timeout, what)
	}
}

// ExpectLeakFound verifies that check passes at first, and reports want after leak has run.
func ExpectLeakFound(tb testing.TB, check func() error, leak func(), want string) {
	tb.Helper()
	if err := check(); err != nil {
		tb.Fatal(err)
	}
	leak()
	for range 2 { // Tests poll, so a check must not remove the leak.
		if err := check(); err == nil || !strings.Contains(err.Error(), want) {
			tb.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
