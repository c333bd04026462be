package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestIdlePercentCountsSteadyWorkButNotOneBurst(t *testing.T) {
	t.Parallel()
	const window, windows = 3 * time.Second, 5
	for burstIn := range windows {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			cpuTime := func() (time.Duration, error) {
				elapsed := time.Since(began)
				if elapsed > time.Duration(burstIn)*window {
					return elapsed/50 + time.Second, nil
				}
				return elapsed / 50, nil
			}
			if got, err := idlePercent(t.Context(), cpuTime, window, windows); got != 2 || err != nil {
				t.Errorf("with a burst in window %d, got %v%% and the error %v, want 2%%", burstIn, got, err)
			}
		})
	}
}
