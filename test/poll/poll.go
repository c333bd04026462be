// Package poll waits for a condition, with a deadline. It works in real and in virtual time. It uses
// the standard library only, because the client's tests import it.
package poll

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Timeout bounds every wait for an event that should happen soon.
const Timeout = 20 * time.Second

// The pause after a check grows with the time that the check took. A cheap check thus notices a
// change at once, and a costly one leaves most of its core to the code under test.
const (
	pauseFactor = 4
	minPause    = time.Millisecond
	maxPause    = 100 * time.Millisecond
)

// Until polls until is returns true, and ends the test after [Timeout]. what states the condition,
// such as "the standby is in sync".
func Until(tb testing.TB, what string, is func() bool) {
	tb.Helper()
	notYet := errors.New("still waiting until " + what)
	UntilNil(tb, func() error {
		if !is() {
			return notYet
		}
		return nil
	})
}

// UntilNil polls until check returns nil. After [Timeout], it ends the test with the last error.
func UntilNil(tb testing.TB, check func() error) {
	tb.Helper()
	// A cleanup may poll too, and the test's context has ended by then.
	if err := Within(context.Background(), Timeout, check); err != nil {
		tb.Fatal(err)
	}
}

// Within polls until check returns nil. If limit passes or ctx ends first, it returns an error that
// wraps the last one of check. Use it for another limit than [Timeout], or outside a test's goroutine.
func Within(ctx context.Context, limit time.Duration, check func() error) error {
	deadline := time.Now().Add(limit)
	for {
		began := time.Now()
		err := check()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case began.After(deadline):
			return fmt.Errorf("timed out after %s: %w", limit, err)
		}
		time.Sleep(min(max(pauseFactor*time.Since(began), minPause), maxPause))
	}
}
