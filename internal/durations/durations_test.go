package durations

import (
	"testing"
	"time"
)

func TestTextIsShortAndExact(t *testing.T) {
	t.Parallel()
	for want, d := range map[string]time.Duration{
		"0s": 0, "250ms": 250 * time.Millisecond, "10m": 10 * time.Minute, "-5m": -5 * time.Minute, "1h30m": 90 * time.Minute,
		"24h": 24 * time.Hour, "26h": 26 * time.Hour, "14d": 336 * time.Hour, "336h0m0.001s": 336*time.Hour + time.Millisecond,
	} {
		if got := Text(d); got != want {
			t.Errorf("%s: got %q, want %q", d, got, want)
		}
	}
}
