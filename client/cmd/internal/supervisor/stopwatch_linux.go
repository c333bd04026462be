package supervisor

import (
	"time"

	"golang.org/x/sys/unix"
)

// startStopwatch returns a function that tells the time since this call, including the time for
// which the machine was suspended.
func startStopwatch() (elapsed func() time.Duration) {
	began, beganSinceBoot := time.Now(), sinceBoot()
	return func() time.Duration { return max(time.Since(began), sinceBoot()-beganSinceBoot) }
}

// sinceBoot returns 0 if a sandbox hides the clock.
func sinceBoot() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now)
	return time.Duration(now.Nano())
}
