package lockcore

import (
	"math"
	"time"
)

// Instant is a time on one node's monotonic clock, in nanoseconds since an arbitrary origin. It
// means nothing on another node, so nodes exchange [time.Duration] values.
type Instant int64

// Never is later than every other Instant.
const Never Instant = math.MaxInt64

// Forever is a wait without limit.
const Forever time.Duration = math.MaxInt64

// Add returns the instant d after i. It saturates at Never, so that no lease
// and no wait, however long, overflows into the past.
func (i Instant) Add(d time.Duration) Instant {
	if d > 0 && i > Never-Instant(d) {
		return Never
	}
	return i + Instant(d)
}

// Until returns the time from now to i. It is Forever if i is Never, and 0 once i has passed.
func (i Instant) Until(now Instant) time.Duration {
	switch {
	case i == Never:
		return Forever
	case i <= now:
		return 0
	default:
		return time.Duration(i - now)
	}
}

// Since returns the time from earlier to i, clamped between 0 and Forever.
func (i Instant) Since(earlier Instant) time.Duration {
	switch since := i - earlier; {
	case i < earlier:
		return 0
	case since < 0: // overflow
		return Forever
	default:
		return time.Duration(since)
	}
}
