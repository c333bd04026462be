package operator

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestSinceTakesDurationOrTime(t *testing.T) {
	t.Parallel()
	local := time.Date(2020, 1, 31, 22, 0, 0, 0, time.Local).UTC().Format(time.RFC3339)
	for text, want := range map[string]string{
		"12h": "12h0m0s", "2020-01-31T22:00:00+01:00": "2020-01-31T21:00:00Z", "2020-01-31 22:00:00": local, "2020-01-31T22:00": local,
		"25:00": "a time of day", "2999-01-01": "in the future", "2020-13-01": "expected a time", "0": "leave it out", "12": "needs a unit",
	} {
		var since pastValue
		if err := since.Set(text); err != nil {
			wantParts(t, err.Error(), want)
		} else if since.String() != want || since.ago <= 0 {
			t.Errorf("%s: got %s, %s ago; want %s", text, &since, since.ago, want)
		}
	}
}

func TestTimeOfDayIsTheLatestInThePast(t *testing.T) {
	t.Parallel()
	now := time.Date(2030, 2, 1, 9, 0, 0, 0, time.FixedZone("east", 5*3600))
	for text, want := range map[string]time.Duration{"03:00": 6 * time.Hour, "3:00": 6 * time.Hour, "08:59:30": 30 * time.Second, "22:00": 11 * time.Hour, "10 PM": 11 * time.Hour} {
		if at, err := lastClockTime(text, now); err != nil || now.Sub(at) != want || new(pastValue).Set(text) != nil {
			t.Errorf("%s: got %s (%v), want %s ago", text, at, err, want)
		}
	}
}

func TestSinceTakesNamesOfDays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 2, 1, 9, 0, 0, 0, time.Local))) // a Friday
		for text, want := range map[string]time.Duration{
			"yesterday": 33 * time.Hour, "Today": 9 * time.Hour, "yesterday 03:00": 30 * time.Hour, "yesterday at 10pm": 11 * time.Hour,
			"monday": 4*day + 9*time.Hour, "Wed 9am": 2 * day, "saturday at 09:00": 6 * day, "friday": 9 * time.Hour, "friday 10:00": 7*day - time.Hour,
		} {
			var since pastValue
			if err := since.Set(text); err != nil || since.ago != want {
				t.Errorf("%s: got %s ago (%v), want %s", text, since.ago, err, want)
			}
		}
		wantParts(t, fmt.Sprint(new(pastValue).Set("today 22:00")), "in the future")
		wantParts(t, fmt.Sprint(new(pastValue).Set("monday evening")), "a time of day")
		wantParts(t, fmt.Sprint(new(pastValue).Set("yesterday evening")), "a time of day")
	})
}

func TestUntilIncludesAWholeDayAndMayEndLaterToday(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 2, 1, 9, 0, 0, 0, time.Local))) // a Friday
		now := time.Now()
		for text, want := range map[string]time.Duration{
			"today": 15 * time.Hour, "friday": 15 * time.Hour, "2030-02-01": 15 * time.Hour, "yesterday": -9 * time.Hour,
			"today 00:00": -9*time.Hour + time.Minute, "08:30:00": -30*time.Minute + time.Second, "10:00": time.Hour + time.Minute,
		} {
			var until pastValue
			err := until.Set(text)
			until.moveAfter(now.Add(-time.Hour))
			if got := until.end(now).Add(1).Sub(now); err != nil || got != want {
				t.Errorf("%s: ends in %s (%v), want %s", text, got, err, want)
			}
		}
	})
}
