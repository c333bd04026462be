package operator

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/until"
)

// In this file, a reading is what a zone's clocks and calendars show. It is kept as a time in UTC, where every day
// has 24 hours.

// pastValue is a flag that takes a duration before now, or a time.
type pastValue struct {
	// ago is 0 if the flag is not set.
	ago time.Duration
	// at and last are zero unless the user wrote a time. They are the first and the last moment of its day, minute
	// or second, because a user expects the record whose time they have copied.
	at, last time.Time
	// bare is nil unless the user wrote a time of day without a day.
	bare *timeOfDay
}

// timeOfDay is a minute or a second that a zone has every day.
type timeOfDay struct {
	sinceMidnight, length time.Duration
	zone                  *time.Location
}

// dateLayouts has the length of time that each layout names. The tables print [time.DateTime].
var dateLayouts = map[string]time.Duration{
	time.DateTime: time.Second, "2006-01-02T15:04:05": time.Second,
	"2006-01-02 15:04": time.Minute, "2006-01-02T15:04": time.Minute,
	time.DateOnly: day,
}

var clockLayouts = map[string]time.Duration{time.TimeOnly: time.Second, "15:04": time.Minute, "3pm": time.Minute, "3:04pm": time.Minute}

var (
	namedDay     = regexp.MustCompile(`^(today|yesterday|(?:mon|tues|wednes|thurs|fri|satur|sun)day|mon|tue|wed|thu|fri|sat|sun)(?: +(?:at )?(.*))?$`)
	startOfDate  = regexp.MustCompile(`^[0-9]{4}-`)
	startOfClock = regexp.MustCompile(`(?i)^[0-9]{1,2}(:| ?[ap]m$)`)
	// unixTime captures the seconds of a Unix time in seconds, milliseconds, microseconds or nanoseconds.
	unixTime = regexp.MustCompile(`^@?([0-9]{10})(?:\.[0-9]+|(?:[0-9]{3}){0,3})$`)
)

func (s *pastValue) Type() string { return "duration|time" }

// String returns the value as the admin API takes it, or "" if it is not set.
func (s *pastValue) String() string {
	if !s.at.IsZero() {
		return s.at.UTC().Format(time.RFC3339Nano)
	}
	return (&cli.DurationValue{Value: &s.ago}).String()
}

// endString is like String for the end of a span.
func (s *pastValue) endString() string {
	if s.at.IsZero() {
		return s.String()
	}
	return s.last.UTC().Format(time.RFC3339Nano)
}

// time returns the time that the flag names. now is the moment that a duration counts back from.
func (s *pastValue) time(now time.Time) time.Time { return cmp.Or(s.at, now.Add(-s.ago)) }

// end is like time for the end of a span.
func (s *pastValue) end(now time.Time) time.Time { return cmp.Or(s.last, now.Add(-s.ago)) }

// follow gives a bare time of day its day, as the end of a span that begins at since.
//
// After a time or a day, it is the first such time. It is the start itself only if that time has not come again,
// because "--since 'yesterday 06:00' --until 06:00" means a day and not a minute.
//
// After a duration it stays the latest one, or "--since 72h --until 09:00" would lose today. It moves only if that
// is before the start, and then lies in the future.
func (s *pastValue) follow(since *pastValue, now time.Time) {
	start := since.time(now)
	if s.bare == nil || since.ago == 0 || (since.at.IsZero() && !s.last.Before(start)) {
		return
	}

	for date := dateOf(start.In(s.bare.zone)); ; date = date.Add(day) {
		for _, at := range instantsOf(date.Add(s.bare.sinceMidnight), s.bare.zone) {
			comesAgain := at.Equal(start) && s.at.After(start)
			if last := at.Add(s.bare.length - 1); !last.Before(start) && !comesAgain {
				s.at, s.last = at, last
				return
			}
		}
	}
}

func (s *pastValue) Set(text string) error { return s.parse(text, time.Now()) }

// parse reads a text in the zone of now, unless the text names another.
func (s *pastValue) parse(text string, now time.Time) error {
	*s = pastValue{}
	rest, zone, err := until.CutZone(text, now)
	if err != nil {
		return err
	}
	rest, now = strings.TrimSpace(rest), now.In(zone)

	named, unix := namedDay.FindStringSubmatch(strings.ToLower(rest)), unixTime.FindStringSubmatch(rest)
	switch {
	case strings.EqualFold(rest, "now"):
		s.ago = time.Nanosecond // As a duration, it follows the server's clock.
		return nil
	case unix != nil:
		seconds, _ := strconv.ParseInt(unix[1], 10, 64) // The pattern admits only ten digits.
		return fmt.Errorf("it looks like a Unix time; write %s", time.Unix(seconds, 0).UTC().Format(time.RFC3339))
	case named != nil:
		return s.setNamedDay(named[1], named[2], now)
	case startOfClock.MatchString(rest):
		return s.setBareTime(rest, now)
	case startOfDate.MatchString(rest):
		return s.setDate(rest, now)
	}
	return (&cli.DurationValue{Value: &s.ago, Zero: "leave it out to get everything"}).Set(text)
}

// setNamedDay takes "today", "yesterday" or a weekday, with an optional time of day. A weekday means the
// latest such time before now.
func (s *pastValue) setNamedDay(name, clock string, now time.Time) (err error) {
	t := &timeOfDay{length: day}
	if clock != "" {
		if t, err = parseTimeOfDay(clock, now.Location()); err != nil {
			return err
		}
	}

	reading := dateOf(now).Add(t.sinceMidnight)
	if weekday := slices.Index([]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}, name[:3]); weekday >= 0 {
		daysAgo := (int(now.Weekday()) - weekday + 7) % 7
		reading = notAfter(now, reading.AddDate(0, 0, -daysAgo), 7*day)
	} else if name == "yesterday" {
		reading = reading.Add(-day)
	}
	return s.setReading(reading, t.length, now)
}

// setBareTime takes a time of day as the latest such time up to now.
func (s *pastValue) setBareTime(text string, now time.Time) (err error) {
	if s.bare, err = parseTimeOfDay(text, now.Location()); err != nil {
		return err
	}
	return s.setReading(notAfter(now, dateOf(now).Add(s.bare.sinceMidnight), day), s.bare.length, now)
}

func (s *pastValue) setDate(text string, now time.Time) error {
	reading, length, ok := parseReading(text, dateLayouts)
	if !ok {
		return errors.New(`expected a time such as 2025-01-31T22:00:00Z, or "2025-01-31 22:00" in local time`)
	}
	return s.setReading(reading, length, now)
}

// setReading sets the day, minute or second that begins at a reading in the zone of now. If the clocks go back
// and show it twice, the value covers both times, so that no record is lost to a guess.
func (s *pastValue) setReading(reading time.Time, length time.Duration, now time.Time) error {
	starts := instantsOf(reading, now.Location())
	s.at, s.last = starts[0], starts[len(starts)-1].Add(length-1)
	if length == day {
		s.last = instantsOf(reading.Add(day), now.Location())[0].Add(-1)
	}

	if s.at.After(now) {
		return errors.New("it is in the future; it is now " + localTime(now))
	}
	s.ago = max(1, now.Sub(s.at))
	return nil
}

func parseTimeOfDay(text string, zone *time.Location) (*timeOfDay, error) {
	reading, length, ok := parseReading(strings.ToLower(strings.ReplaceAll(text, " ", "")), clockLayouts)
	if !ok {
		return nil, errors.New("expected a time of day such as 03:00, 22:15:30 or \"03:00 UTC\"")
	}
	return &timeOfDay{reading.Sub(dateOf(reading)), length, zone}, nil
}

// parseReading also returns the length of time that the text names. A fraction of a second names one instant.
func parseReading(text string, layouts map[string]time.Duration) (reading time.Time, length time.Duration, ok bool) {
	for layout, length := range layouts {
		reading, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if reading.Nanosecond() != 0 {
			length = time.Nanosecond
		}
		return reading, length, true
	}
	return time.Time{}, 0, false
}

// dateOf returns the reading at which the day of t begins in its zone.
func dateOf(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC)
}

// notAfter moves a reading back by a period if it is still to come in the zone of now.
func notAfter(now, reading time.Time, period time.Duration) time.Time {
	if instantsOf(reading, now.Location())[0].After(now) {
		return reading.Add(-period)
	}
	return reading
}

// instantsOf is like [until.Instants], but never empty. If the clocks skip the reading, it returns that moment.
func instantsOf(reading time.Time, zone *time.Location) []time.Time {
	if found := until.Instants(reading, zone); found != nil {
		return found
	}
	_, change := reading.Add(-day).In(zone).ZoneBounds()
	return []time.Time{change}
}
