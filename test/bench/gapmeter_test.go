package main

import (
	"testing"
	"testing/synctest"
	"time"
)

// One starved caller sets the gap however well the others do, and no time is counted twice.
func TestSlowestCallerSetsTheGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var m gapMeter
		m.longestGap()
		for _, step := range []struct {
			served []progress
			want   time.Duration
		}{
			{m.callers[:], time.Millisecond},
			{m.callers[1:], 10 * time.Millisecond},
			{m.callers[1:], 10 * time.Millisecond},
			{m.callers[:], time.Millisecond},
		} {
			for range 10 {
				time.Sleep(time.Millisecond)
				for i := range step.served {
					step.served[i].record()
				}
			}
			if got := m.longestGap(); got != step.want {
				t.Errorf("got a gap of %s, want %s", got, step.want)
			}
		}
	})
}
