package env

import (
	"time"

	"golang.org/x/sys/unix"
)

// uptime implements [Runtime.Uptime]. It reads the clock on which Go's monotonic time is based.
func uptime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // Every kernel has this clock.
	return time.Duration(now.Nano())
}
