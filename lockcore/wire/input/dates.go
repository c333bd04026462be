package input

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// timeLayouts are the accepted layouts of a time. All include a zone.
var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02 15:04:05Z07:00"}

// dateLike matches text that is safe to quote in an error, because it looks like a date.
var dateLike = lazyRegexp(`^[0-9TZ:+ ./-]{1,40}$`)

const dateAdvice = "write the last day, such as 2027-03-31, or a time with its zone, such as 2027-03-31T12:00:00Z"

// End parses an expiry time: an RFC 3339 time, or a date, which means the end of that day in UTC.
// An error quotes the text only if it looks like a date, because it might be a secret.
func End(text string) (time.Time, error) {
	text = strings.ToUpper(Word(text))
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		return day.AddDate(0, 0, 1), nil
	}
	for _, layout := range timeLayouts {
		if end, err := time.Parse(layout, text); err == nil {
			return end.UTC(), nil
		}
	}
	if !dateLike().MatchString(text) {
		return time.Time{}, errors.New("expected a date; " + dateAdvice)
	}
	return time.Time{}, fmt.Errorf("'%s' is not a valid date; %s", text, dateAdvice)
}

// FormatEnd is the inverse of [End]. It formats the end of a day as a date.
func FormatEnd(end time.Time) string {
	end = end.UTC()
	if end.Equal(end.Truncate(24 * time.Hour)) {
		return end.AddDate(0, 0, -1).Format(time.DateOnly)
	}
	return end.Format(time.RFC3339)
}
