package lookup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyASlowLookupGetsTheGrace(t *testing.T) {
	t.Parallel()
	const timeout = 5 * time.Second
	silent := errors.New("no answer")
	for name, c := range map[string]struct {
		lookup, grace, want time.Duration
		cause               error
	}{
		"quick":         {Slow / 2, Grace, timeout, silent},
		"slow":          {timeout + time.Millisecond, Grace, timeout + Grace, silent},
		"endless":       {time.Hour, Grace, timeout + Grace, ErrTimeout},
		"without grace": {time.Hour, 0, timeout, ErrTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				ctx, lookedUp, cancel := WithTimeout(t.Context(), timeout, c.grace, silent)
				defer cancel()
				defer time.AfterFunc(c.lookup, lookedUp).Stop()

				<-ctx.Done()
				if took, cause := time.Since(began), context.Cause(ctx); took != c.want || cause != c.cause {
					t.Errorf("got %q after %v, want %q after %v", cause, took, c.cause, c.want)
				}
			})
		})
	}
}
