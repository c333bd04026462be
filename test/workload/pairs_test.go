package workload

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestRunCountsOnlySuccessfulPairs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pair := func(_ context.Context, key string) error {
			time.Sleep(3 * time.Millisecond)
			if key == "caller/000000002" {
				return io.EOF
			}
			return nil
		}
		if got, err := Run(t.Context(), pair, 3, 10*time.Millisecond); got != 8 || !errors.Is(err, io.EOF) {
			t.Errorf("got %d pairs and %v, want 8 and %v", got, err, io.EOF)
		}
	})
}
