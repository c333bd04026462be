package input

import (
	"strings"
	"testing"
	"time"
)

func TestDurationAcceptsCommonForms(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"30s": 30 * time.Second, "1m30s": 90 * time.Second, "1.5h": 90 * time.Minute, "250ms": 250 * time.Millisecond, "10µs": 10 * time.Microsecond,
		"1d": day, "1d02h": 26 * time.Hour, "0.1d": 144 * time.Minute, "2w": 14 * day, "0": 0, "0s": 0, "-5s": -5 * time.Second, "+.5s": time.Second / 2,
		"1 week": 7 * day, "2 weeks": 14 * day, strings.Repeat("1s", maxDurationText/2): maxDurationText / 2 * time.Second,
		" 30 s\r": 30 * time.Second, "“30s”": 30 * time.Second, "5min": 5 * time.Minute, "2 hours 1 minute": 121 * time.Minute, "３０s": 30 * time.Second, "۳۰s": 30 * time.Second, "30\u00a0s\u200b": 30 * time.Second,
	} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("Duration(%q) = %s, %v; want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"30": "it needs a unit: write 30s for seconds", "1.5": "write 1.5s for seconds", "1m30": "30 needs a unit: write 1m30s", "1d 2h30": "write 1d 2h30m", "1 hour 30": "write 1 hour 30m",
		"01:30:00": "it has colons", "0.0": "0.0 needs a unit",
		"": "expected a duration, such as 10s or 1m30s", "soon": "expected a duration", "1.2.3s": `"1.2.3" is not a number`, ".s": `"." is not a number`,
		"-": "expected a duration", "+": "expected a duration", "inf": "expected a duration", "1" + strings.Repeat("1s", maxDurationText/2): "expected a duration",
		"1,5s": "such as 1.5s", "1m2,5s": "such as 1m2.5s", "0,250s": "such as 0.250s", "1,500ms": "write 1500ms, or 1.500ms if", "2026-12-26T14:00:00Z": "it is a date",
		"29": "it needs a unit", "1 30s": "1 needs a unit", "999999999.5h": "it is too long",
		"5M": `there is no unit "M"; write ms, s, m, h or d, such as 1m30s`, "1,5h": "it has a comma in it; write a point", "999999999h": "it is too long", "200000d": "it is too long", "200y": `there is no unit "y"`,
	} {
		if got, err := Duration(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Duration(%q) = %s, %v; want an error with %s", text, got, err, want)
		}
	}
}

// FuzzDuration checks that Duration agrees with time.ParseDuration, and that its results
// round-trip.
func FuzzDuration(f *testing.F) {
	for _, text := range []string{"1h2m3.5s", "-1.5h", "+5us", "0", "1d02h", "30", "1e3s", ".5s", "5.s", "9223372036854775807ns", "1 day 2 h"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Duration(text)
		if want, goErr := time.ParseDuration(text); goErr == nil && len(text) <= maxDurationText && want > -1<<63 && (err != nil || got != want) {
			t.Fatalf("Duration(%q) = %s, %v; want %s", text, got, err, want)
		}
		if again, goErr := Duration(got.String()); err == nil && (goErr != nil || again != got) {
			t.Fatalf("%q yields %s, which parses to %s, %v", text, got, again, goErr)
		}
	})
}
