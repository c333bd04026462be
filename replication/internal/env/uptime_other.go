//go:build !linux

package env

import "time"

// uptime is nil, because only Linux tells one boot from another.
var uptime func() time.Duration
