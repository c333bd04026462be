package until

import (
	"strings"
	"testing"
	"time"
)

// tuesday returns 29 December 2026 at 13:00 in Berlin.
func tuesday(t *testing.T) time.Time {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return time.Date(2026, 12, 29, 13, 0, 0, 0, berlin)
}

func TestTimesAndDatesAreReadAsPeopleTypeThem(t *testing.T) {
	for want, texts := range map[string][]string{
		"Tue 2026-12-29 17:00 CET": {
			"17:00", " 17:00:00\n", "5pm", "5 PM", "5:00\u202fp.m.", "5.00pm", "today at 17:00", "16:00Z", "16:00 utc", "17:00 CET",
			"21:30+05:30", "11:00 -0500", "18:00 UTC+2", "11am America/New_York", "2026-12-29T16:00:00.000Z", "2026-12-29T17:00",
			"Tue Dec 29 16:00:00 UTC 2026", "Tue, 29 Dec 2026 17:00:00 +0100", "Tue 2026-12-29 17:00 CET", "tomorrow 01:00+09",
		},
		"Wed 2026-12-30 00:00 CET":     {"midnight", "24:00", "tomorrow 12am"},
		"Wed 2026-12-30 09:00 CET":     {"tomorrow 9:00", "9am tomorrow", "Wed 09:00", "30.12. 9:00"},
		"Wed 2026-12-30 12:00 CET":     {"tomorrow noon", "12pm on Wednesday"},
		"Thu 2026-12-31 23:59:59 CET":  {"thurs", "2026-12-31", "31.12.2026", "12/31/2026", "31/12", "December 31st, 2026", "31. Dec"},
		"Mon 2027-01-04 23:59:59 CET":  {"MONDAY", "4 jan", "the 4th of January", "4.1.2027"},
		"Sun 2027-03-28 17:00 CEST":    {"2027-03-28 17:00"},
		"Sun 2027-08-01 23:59:59 CEST": {"1 AUGUST"},
	} {
		for _, text := range texts {
			if at, err := Parse(text, tuesday(t)); err != nil || Format(at) != want {
				t.Errorf("%q: got %s, %v; want %s", text, Format(at), err, want)
			}
		}
	}
}

func TestDoubtfulOrPastTimesAreRejectedWithTheirCause(t *testing.T) {
	for want, texts := range map[string][]string{
		"ambiguous":                {"5", "1700", "tuesday", "next friday", "17:00 IST", "2027-10-31 02:30"},
		"05:30 or 17:30":           {"5:30", "tomorrow 5:30"},
		"2027-02-01 or 2027-01-02": {"01/02/2027", "1/2"},
		`write "tomorrow 9:00"`:    {"9:00"},
		"has passed":               {"13:00", "yesterday", "28 Dec", "2025-12-31"},
		"does not exist":           {"2027-03-28 02:30"},
		"not a time of day":        {"25:00", "17:60", "17pm", "24:01"},
		"is a Thursday":            {"fri 2026-12-31"},
		"--lease":                  {"2h", "90m"},
		"unknown time zone":        {"17:00 Europe/Nowhere"},
		"expected a time":          {"", "at", "UTC", "soon", "afternoon", "17:00 18:00", "2027-02-30", "29 Feb", "17.05", "tomorrow 9"},
	} {
		for _, text := range texts {
			if at, err := Parse(text, tuesday(t)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %s, %v; want an error with %q", text, Format(at), err, want)
			}
		}
	}
}
