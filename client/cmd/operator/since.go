package operator

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// pastValue is a flag that takes a duration before now, or a time.
type pastValue struct {
	// ago is 0 if the flag is not set.
	ago time.Duration
	// at is zero unless the user wrote a time.
	at time.Time
	// isDay reports whether the user wrote only a day, and isClock whether only a time of day.
	isDay, isClock bool
	// isMinute reports whether the user wrote a time without seconds.
	isMinute bool
}

// timeLayouts are local time unless they have a zone. The tables print [time.DateTime].
var timeLayouts = []string{time.RFC3339, time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly}

var (
	namedDay     = regexp.MustCompile(`^(today|yesterday|(?:mon|tues|wednes|thurs|fri|satur|sun)day|mon|tue|wed|thu|fri|sat|sun)(?: +(?:at )?(.*))?$`)
	startOfDate  = regexp.MustCompile(`^[0-9]{4}-`)
	startOfClock = regexp.MustCompile(`(?i)^[0-9]{1,2}(:| ?[ap]m$)`)
)

func (s *pastValue) Type() string { return "duration|time" }

// String returns the value as the admin API takes it, or "" if it is not set.
func (s *pastValue) String() string {
	if !s.at.IsZero() {
		return s.at.UTC().Format(time.RFC3339Nano)
	}
	return (&cli.DurationValue{Value: &s.ago}).String()
}

// time returns the time that the flag names. now is the moment that a duration counts back from.
func (s *pastValue) time(now time.Time) time.Time { return cmp.Or(s.at, now.Add(-s.ago)) }

// end is like time for the end of a span. It includes the whole of a day, a minute or a second, because a user
// expects the record whose time they have copied.
func (s *pastValue) end(now time.Time) time.Time {
	switch {
	case s.isDay:
		return s.at.AddDate(0, 0, 1).Add(-1)
	case s.at.IsZero(), s.at.Nanosecond() != 0:
		return s.time(now)
	case s.isMinute:
		return s.at.Add(time.Minute - 1)
	}
	return s.at.Add(time.Second - 1)
}

// moveAfter moves a time of day to the next day if it is before start. The span then ends in the future.
func (s *pastValue) moveAfter(start time.Time) {
	if s.isClock && s.end(start).Before(start) {
		s.at = s.at.AddDate(0, 0, 1)
	}
}

// endString is like String for the end of a span.
func (s *pastValue) endString() string {
	if s.at.IsZero() {
		return s.String()
	}
	return s.end(s.at).UTC().Format(time.RFC3339Nano)
}

func (s *pastValue) Set(text string) error {
	*s = pastValue{isMinute: strings.Count(text, ":") < 2}
	if day := namedDay.FindStringSubmatch(strings.ToLower(text)); day != nil {
		at, err := timeOnNamedDay(day[1], cmp.Or(day[2], "00:00"), time.Now())
		if err != nil {
			return err
		}
		s.isDay = day[2] == ""
		return s.setTime(at)
	}
	if startOfClock.MatchString(text) {
		now := time.Now()
		at, err := lastClockTime(text, now)
		s.ago, s.at, s.isClock = max(1, now.Sub(at)), at, true
		return err
	}
	if !startOfDate.MatchString(text) {
		return (&cli.DurationValue{Value: &s.ago, Zero: "leave it out to get everything"}).Set(text)
	}
	for _, layout := range timeLayouts {
		if at, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			s.isDay = layout == time.DateOnly
			return s.setTime(at)
		}
	}
	return errors.New(`expected a time such as 2025-01-31T22:00:00Z, or "2025-01-31 22:00" in local time`)
}

func (s *pastValue) setTime(at time.Time) error {
	s.at, s.ago = at, time.Since(at)
	if s.ago <= 0 {
		return errors.New("it is in the future; it is now " + localTime(time.Now()))
	}
	return nil
}

// timeOnNamedDay returns a time of day of "today", "yesterday" or a weekday. For a weekday, it is the
// latest such time before now.
func timeOnNamedDay(name, clock string, now time.Time) (time.Time, error) {
	daysAgo := func(days int) (time.Time, error) {
		return lastClockTime(clock, time.Date(now.Year(), now.Month(), now.Day()-days, 23, 59, 59, 0, now.Location()))
	}
	switch name {
	case "today":
		return daysAgo(0)
	case "yesterday":
		return daysAgo(1)
	}

	weekday := slices.Index([]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}, name[:3])
	days := (int(now.Weekday()) - weekday + 7) % 7
	at, err := daysAgo(days)
	if err == nil && !at.Before(now) {
		return daysAgo(days + 7)
	}
	return at, err
}

// lastClockTime returns the latest moment up to now at which the clock showed a time of day.
func lastClockTime(text string, now time.Time) (time.Time, error) {
	for _, layout := range []string{"15:04", time.TimeOnly, "3pm", "3:04pm"} {
		clock, err := time.Parse(layout, strings.ToLower(strings.ReplaceAll(text, " ", "")))
		if err != nil {
			continue
		}
		on := func(day int) time.Time {
			return time.Date(now.Year(), now.Month(), day, clock.Hour(), clock.Minute(), clock.Second(), 0, now.Location())
		}
		if today := on(now.Day()); !today.After(now) {
			return today, nil
		}
		return on(now.Day() - 1), nil
	}
	return time.Time{}, errors.New("expected a time of day such as 03:00 or 22:15:30, in local time")
}
