package wire

import (
	"math"
	"time"
)

// Monitor is the fact "monitor" of Q, which needs [AbilityMonitor]. It declares the key as a job's, and is the
// longest expected time between two grants, in seconds. It is 0 without the fact.
type Monitor uint32

// MonitorOff retires the job.
const MonitorOff Monitor = math.MaxUint32

// These codes answer only a request with a [Monitor]. They concern no lock, so servers do not count them.
const (
	CodeTooManyJobs Code = "too-many-jobs"
	CodeNotDeclared Code = "not-declared"
	CodeConfigured  Code = "configured"
)

const wantMonitor Malformed = "expected +monitor=off, or +monitor=<time> with 1 to 2^31 seconds"

// MonitorEvery returns the fact for a positive interval. It rounds up to the second, and caps at [MaxWait].
func MonitorEvery(interval time.Duration) Monitor {
	return Monitor((min(interval, MaxWait) + time.Second - 1) / time.Second)
}

// Interval returns the time that m stands for. m must not be [MonitorOff].
func (m Monitor) Interval() time.Duration { return time.Duration(m) * time.Second }

// parseMonitor returns 0 for an invalid value.
func parseMonitor(value []byte) Monitor {
	if string(value) == "off" {
		return MonitorOff
	}
	interval := parseTime(value)
	if interval < time.Second || interval > MaxWait {
		return 0
	}
	return MonitorEvery(interval)
}

func appendMonitor(dst []byte, m Monitor) []byte {
	dst = append(dst, "+"+AbilityMonitor+"="...)
	if m == MonitorOff {
		return append(dst, "off"...)
	}
	return appendTime(dst, m.Interval())
}
