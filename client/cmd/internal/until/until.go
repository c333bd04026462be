// Package until reads the end of a reservation as people type it: a day, a time of day, or both.
//
// It rejects what has two readings, where the usual libraries pick one. A wrong guess would free a key
// hours early, or block it for a month.
package until

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

var errUnknown = errors.New(`expected a time or a date, such as 17:00, 5pm, "tomorrow 9:00", friday or "2030-01-31 17:00"`)

// Parse returns the instant that text names, which is after now. A time without a day is today, and a day
// without a time lasts to its end. Without a zone, Parse uses now.Location.
func Parse(text string, now time.Time) (time.Time, error) {
	text = strings.Join(strings.Fields(input.Word(text)), " ")
	if _, err := input.Duration(text); err == nil && !isNumber(text) {
		return time.Time{}, errors.New("it looks like a duration; pass that as --lease, or write a time such as 17:00")
	}

	rest, zone, err := CutZone(text, now)
	if err != nil {
		return time.Time{}, err
	}
	rest, clock, err := cutClock(strings.ToLower(rest))
	if err != nil {
		return time.Time{}, err
	}
	day, err := parseDay(rest, now.In(zone))
	if err != nil {
		return time.Time{}, err
	}
	at, err := instantOf(day.Add(clock), zone)
	if err != nil {
		return time.Time{}, err
	}

	at = at.In(now.Location())
	switch {
	case at.After(now):
		return at, nil
	case rest == "":
		return time.Time{}, fmt.Errorf("it has passed, because it is now %s; for the next day, write %q", Format(now), "tomorrow "+text)
	}
	return time.Time{}, fmt.Errorf("%s has passed; it is now %s", Format(at), Format(now))
}

// Format writes an instant with its day and zone.
func Format(at time.Time) string {
	if at.Second() == 0 {
		return at.Format("Mon 2006-01-02 15:04 MST")
	}
	return at.Format("Mon 2006-01-02 15:04:05 MST")
}

func isNumber(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }
