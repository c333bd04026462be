package operator

import (
	"errors"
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
		"2020-01-31 22:00 Asia/Tokyo": "2020-01-31T13:00:00Z", "2020-01-31 UTC": "2020-01-31T00:00:00Z", "2020-01-31T22:00:00.25Z": "2020-01-31T22:00:00.25Z",
		"2020-01-31T22:00:00,250000000+01:00": "2020-01-31T21:00:00.25Z", // from date -Ins

		"03:00 Asia/Nowhere": "unknown time zone", "03:00 XYST": "write an offset", "12h UTC": "expected a duration",
		"1799440000": "Unix time; write 2027-01-08T20:26:40Z", "1799440000123": "Unix time; write 2027-01-08T20:26:40Z",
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
		var since pastValue
		if err := since.parse(text, now); err != nil || since.ago != want {
			t.Errorf("%s: got %s (%v), want %s ago", text, since.at, err, want)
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
			until.follow(&pastValue{ago: time.Hour}, now)
			if got := until.end(now).Add(1).Sub(now); err != nil || got != want {
				t.Errorf("%s: ends in %s (%v), want %s", text, got, err, want)
			}
		}
	})
}

// In Berlin, the clocks go forward at 02:00 on Sunday, 31 March 2030, and back at 03:00 on Sunday, 27 October.
func TestSpanOfSinceAndUntil(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	const winter, spring, autumn = "2030-02-01 12:00:00", "2030-04-02 12:00:00", "2030-10-29 12:00:00" // a Friday, and two Tuesdays
	for _, c := range []struct{ now, since, until, want string }{
		{winter, "monday 02:50", "03:15", "Mon 02:50:00 CET to Mon 03:15:59 CET"},
		{winter, "monday 23:50", "00:15:30", "Mon 23:50:00 CET to Tue 00:15:30 CET"},
		{winter, "monday 03:15:20", "03:15", "Mon 03:15:20 CET to Mon 03:15:59 CET"},
		{winter, "yesterday", "9am", "Thu 00:00:00 CET to Thu 09:00:59 CET"},
		{winter, "2030-01-29", "13:00", "Tue 00:00:00 CET to Tue 13:00:59 CET"},
		{winter, "11:00", "13:00", "Fri 11:00:00 CET to Fri 13:00:59 CET"},
		{winter, "monday", "wednesday", "Mon 00:00:00 CET to Wed 23:59:59 CET"},
		{winter, "monday", "Now", "Mon 00:00:00 CET to Fri 11:59:59 CET"},

		{winter, "yesterday 06:00", "06:00", "Thu 06:00:00 CET to Fri 06:00:59 CET"},
		{winter, "monday", "00:00", "Mon 00:00:00 CET to Tue 00:00:59 CET"},
		{winter, "06:00", "06:00", "Fri 06:00:00 CET to Fri 06:00:59 CET"},

		{winter, "72h", "09:00", "Tue 12:00:00 CET to Fri 09:00:59 CET"},
		{winter, "72h", "13:00", "Tue 12:00:00 CET to Thu 13:00:59 CET"},
		{winter, "1h", "13:00", "Fri 11:00:00 CET to Fri 13:00:59 CET"},

		{winter, "monday 02:50 UTC", "03:15 utc", "Mon 03:50:00 CET to Mon 04:15:59 CET"},
		{winter, "monday 02:50 CET", "10pm America/New_York", "Mon 02:50:00 CET to Mon 04:00:59 CET"},
		{winter, "today Pacific/Kiritimati", "03:15+14:00", "Fri 11:00:00 CET to Fri 14:15:59 CET"},

		{spring, "saturday 22:00", "03:15", "Sat 22:00:00 CET to Sun 03:15:59 CEST"},
		{spring, "sunday 01:50", "02:30", "Sun 01:50:00 CET to Sun 03:00:59 CEST"},
		{spring, "sunday 02:30", "03:15", "Sun 03:00:00 CEST to Sun 03:15:59 CEST"},
		{spring, "sunday", "sunday", "Sun 00:00:00 CET to Sun 23:59:59 CEST"},
		{spring, "2030-03-10 01:50 America/New_York", "02:30 America/New_York", "Sun 07:50:00 CET to Sun 08:00:59 CET"},
		{autumn, "saturday 22:00", "03:15", "Sat 22:00:00 CEST to Sun 03:15:59 CET"},
		{autumn, "sunday 01:50", "02:10", "Sun 01:50:00 CEST to Sun 02:10:59 CEST"},
		{autumn, "sunday 02:50", "02:10", "Sun 02:50:00 CEST to Sun 02:10:59 CET"},
		{autumn, "sunday 02:10", "sunday 02:20", "Sun 02:10:00 CEST to Sun 02:20:59 CET"},
		{autumn, "sunday", "sunday", "Sun 00:00:00 CEST to Sun 23:59:59 CET"},
	} {
		now, err := time.ParseInLocation(time.DateTime, c.now, berlin)
		var since, until pastValue
		if err := errors.Join(err, since.parse(c.since, now), until.parse(c.until, now)); err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}

		until.follow(&since, now)
		const layout = "Mon 15:04:05 MST"
		start, end := since.time(now).In(berlin), until.end(now).In(berlin)
		if got := start.Format(layout) + " to " + end.Format(layout); got != c.want || end.Sub(start) > 6*day {
			t.Errorf("%+v: got %s to %s", c, start, end)
		}
	}
}
