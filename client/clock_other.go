//go:build !linux

package client

import "time"

// suspendedTime reports that the system does not tell how long the machine has been suspended.
func suspendedTime() (total time.Duration, known bool) { return 0, false }
