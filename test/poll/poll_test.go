package poll

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntilReturnsAsSoonAsTheConditionHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		Until(t, "a second has passed", func() bool { return time.Since(began) >= time.Second })
		if took := time.Since(began); took != time.Second {
			t.Errorf("returned after %s, want 1s", took)
		}
	})
}

func TestWithinReturnsTheLastErrorAtTheLimitOrAtCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := errors.New("busy")
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, want := range []string{"timed out after 2s: busy", "context deadline exceeded: busy"} {
			err := Within(ctx, 2*time.Second, func() error { return busy })
			if !errors.Is(err, busy) || err.Error() != want {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}
