//go:build !linux

package supervisor

import "time"

// startStopwatch returns a function that tells the time since this call. It also reads the wall
// clock, because the monotonic clock may stand still while the machine is suspended.
func startStopwatch() (elapsed func() time.Duration) {
	began := time.Now()
	return func() time.Duration { return max(time.Since(began), time.Since(began.Round(0))) }
}
