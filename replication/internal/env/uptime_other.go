//go:build !linux

package env

import "time"

// uptime is nil, so the wall clock measures the time between two processes.
var uptime func() time.Duration
