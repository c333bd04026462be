package shards

import (
	"slices"
	"testing"
	"time"
)

func TestHistogramBoundsAreInclusive(t *testing.T) {
	t.Parallel()
	var h Histogram
	for _, d := range []time.Duration{0, time.Millisecond, time.Millisecond + 1, time.Hour, time.Hour + 1} {
		h.observe(d)
	}
	if h.Counts[0] != 2 || h.Counts[1] != 1 || h.Counts[len(Bounds)-1] != 1 || h.Counts[len(Bounds)] != 1 {
		t.Errorf("got counts %v, want 2, 1, ..., 1, 1", h.Counts)
	}
	if !slices.IsSorted(Bounds[:]) {
		t.Error("the bounds are not sorted")
	}
}
