package localzone

import (
	"testing"
	"time"
)

// GNU date prints the expected values.
func TestPOSIXRuleGivesTheTimesOfDate(t *testing.T) {
	t.Parallel()
	winter, summer := time.Date(2040, 1, 15, 12, 0, 0, 0, time.UTC), time.Date(2040, 7, 15, 12, 0, 0, 0, time.UTC)
	for rule, want := range map[string]string{
		"JST-9":                        "21:00 JST, 21:00 JST",
		"EST5EDT,M3.2.0,M11.1.0":       "07:00 EST, 08:00 EDT",
		"CET-1CEST,M3.5.0,M10.5.0/3":   "13:00 CET, 14:00 CEST",
		"AEST-10AEDT,M10.1.0,M4.1.0/3": "23:00 AEDT, 22:00 AEST",
		"<+0545>-5:45":                 "17:45 +0545, 17:45 +0545",
		"UTC+2":                        "10:00 UTC, 10:00 UTC",
		"UTC":                          "12:00 UTC, 12:00 UTC",
		"/no/such/file":                "12:00 UTC, 12:00 UTC",
	} {
		zone, err := fromRule(rule)
		if err != nil {
			t.Fatalf("%s: %v", rule, err)
		}
		if got := winter.In(zone).Format("15:04 MST, ") + summer.In(zone).Format("15:04 MST"); got != want {
			t.Errorf("%s: got %s, want %s", rule, got, want)
		}
	}
}

func TestRuleShiftsAnUnknownLocalZoneButNeverUTC(t *testing.T) {
	t.Parallel()
	for local, want := range map[*time.Location]int{time.FixedZone("UTC", 0): 9, time.UTC: 0} {
		follow(local, "JST-9")
		if name, offset := time.Now().In(local).Zone(); offset != want*3600 {
			t.Errorf("got %s at %d s, want %d h", name, offset, want)
		}
	}
}
