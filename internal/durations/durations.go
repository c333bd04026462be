// Package durations formats configured durations, such as limits, for messages.
package durations

import (
	"fmt"
	"strings"
	"time"
)

// Text writes a duration as a user would type it, such as 1h30m, 24h or 14d. It never
// rounds, because a message may compare a value with a limit that is only just below it.
func Text(d time.Duration) string {
	const day = 24 * time.Hour
	if d > day && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
