package input

import (
	"strings"
	"testing"
	"time"
)

func TestEndParsesDatesAndTimes(t *testing.T) {
	t.Parallel()
	midnight := time.Date(2027, 4, 1, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"2027-03-31": midnight, " “2027‑03‑31” ": midnight, "２０２７-03-31": midnight, "2028-02-29": midnight.AddDate(0, 11, 0),
		"2027-04-01T00:00:00Z": midnight, "2027-04-01t02:00+02:00": midnight, "2027-03-31 23:59:59Z": midnight.Add(-time.Second),
	} {
		got, err := End(text)
		if err != nil || !got.Equal(want) {
			t.Errorf("End(%q) = %s, %v; want %s", text, got, err, want)
		}
		if again, err := End(FormatEnd(got)); err != nil || !again.Equal(got) {
			t.Errorf("%s does not round-trip through %s", got, FormatEnd(got))
		}
	}
	for text, want := range map[string]string{
		"31.03.2027": "'31.03.2027' is not a valid date; write the last day, such as 2027-03-31", "2027-02-30": "is not a valid date", "2027-3-31": "is not a valid date",
		"2027-03-31T12:00:00": "is not a valid date", "": "expected a date", "a-secret-that-is-not-shown": "expected a date; write the last day",
	} {
		if got, err := End(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("End(%q) = %s, %v; want an error with %q", text, got, err, want)
		}
	}
}
