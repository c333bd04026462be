package input

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// unit is a multiple of a unit that time.ParseDuration knows.
type unit struct {
	count time.Duration
	name  string
}

var units = map[string]unit{
	"ns": {1, "ns"}, "us": {1, "us"}, "µs": {1, "us"}, "μs": {1, "us"}, "ms": {1, "ms"},
	"s": {1, "s"}, "sec": {1, "s"}, "secs": {1, "s"}, "second": {1, "s"}, "seconds": {1, "s"},
	"m": {1, "m"}, "min": {1, "m"}, "mins": {1, "m"}, "minute": {1, "m"}, "minutes": {1, "m"},
	"h": {1, "h"}, "hour": {1, "h"}, "hours": {1, "h"},
	"d": {24, "h"}, "day": {24, "h"}, "days": {24, "h"},
	"w": {7 * 24, "h"}, "week": {7 * 24, "h"}, "weeks": {7 * 24, "h"},
}

const unitAdvice = "write ms, s, m, h or d, such as 1m30s"

// maxDurationText is the maximum length of a duration's text, in bytes.
const maxDurationText = 100

// Duration parses one or more numbers with units, such as 250ms, 1m30s, 1.5h or 7d. Only 0 needs no
// unit. It accepts the syntax of [time.ParseDuration] and more units. Its errors are worded to
// follow the name and value of an option.
func Duration(text string) (time.Duration, error) {
	rest := Word(text)
	if rest == "" || len(rest) > maxDurationText {
		return 0, errNoDuration
	}
	if err := checkForm(rest); err != nil {
		return 0, err
	}
	sign := time.Duration(1)
	switch rest[0] {
	case '-':
		sign, rest = -1, rest[1:]
	case '+':
		rest = rest[1:]
	}
	switch rest {
	case "0":
		return 0, nil
	case "":
		return 0, errNoDuration
	}
	sum := time.Duration(0)
	for rest != "" {
		part, after, err := durationPart(rest)
		if err != nil {
			return 0, err
		}
		if sum += part; sum < 0 {
			return 0, errTooLong
		}
		rest = strings.TrimLeft(after, " ")
	}
	return sign * sum, nil
}

var (
	bareNumber    = lazyRegexp(`^[+-]?[0-9]*\.?[0-9]+$`)
	clockTime     = lazyRegexp(`^[0-9]+(:[0-9]+)+$`)
	date          = lazyRegexp(`^[0-9]{4}-[0-9]{2}-[0-9]{2}`)
	commaInNumber = lazyRegexp(`[0-9],[0-9]`)
	thousands     = lazyRegexp(`[1-9][0-9]*,[0-9]{3}([^0-9]|$)`)
	// lastNumber matches a duration whose last number has no unit, and captures the unit before it.
	lastNumber = lazyRegexp(`^[^a-z]*(?:[a-z]+[0-9. ]+)*?([a-z]+) *([0-9.]*[0-9])$`)
)

// smallerUnit maps a unit to the one that people leave out after it, as in 1h30.
var smallerUnit = map[unit]string{units["w"]: "d", units["d"]: "h", units["h"]: "m", units["m"]: "s", units["s"]: "ms", units["ms"]: "us"}

// CommaError returns the error for a number with a comma and a unit. Its advice keeps the user's
// digits and unit.
func CommaError(text string) error {
	fraction := strings.ReplaceAll(text, ",", ".")
	if thousands().MatchString(text) {
		return fmt.Errorf("it has a comma in it; write %s, or %s if you mean a fraction", strings.ReplaceAll(text, ",", ""), fraction)
	}
	return fmt.Errorf("it has a comma in it; write a point, such as %s", fraction)
}

// checkForm returns an error if text is written in another notation, or ends in a number without a
// unit. It suggests the whole duration that the user probably meant.
func checkForm(text string) error {
	last := lastNumber().FindStringSubmatch(text)
	switch {
	case bareNumber().MatchString(text) && strings.Trim(text, "+-0.") != "":
		return fmt.Errorf("it needs a unit: write %ss for seconds", text)
	case commaInNumber().MatchString(text):
		return CommaError(text)
	case date().MatchString(text):
		return errors.New("it is a date; write a length of time, such as 12h")
	case clockTime().MatchString(text):
		return errors.New("it has colons in place of units; write units, such as 1h30m or 1m30s")
	case last != nil && smallerUnit[units[last[1]]] != "":
		return fmt.Errorf("%s needs a unit: write %s%s", last[2], text, smallerUnit[units[last[1]]])
	}
	return nil
}

var (
	errNoDuration = errors.New("expected a duration, such as 10s or 1m30s")
	errTooLong    = errors.New("it is too long; write at most 290 years")
)

// durationPart parses one number and its unit, and returns the remaining text.
func durationPart(text string) (part time.Duration, rest string, err error) {
	after := strings.TrimLeft(text, "0123456789.")
	number := text[:len(text)-len(after)]
	after = strings.TrimLeft(after, " ")
	end := strings.IndexAny(after, "0123456789. ,+-")
	if end < 0 {
		end = len(after)
	}
	word, rest := after[:end], after[end:]
	u, known := units[word]
	switch {
	case number == "", strings.HasPrefix(after, ","):
		return 0, "", errNoDuration
	case word == "":
		return 0, "", fmt.Errorf("%s needs a unit; %s", number, unitAdvice)
	case !known:
		return 0, "", fmt.Errorf("there is no unit %q; %s", word, unitAdvice)
	}
	one, err := time.ParseDuration(number + u.name)
	if err != nil && strings.Count(number, ".") <= 1 && number != "." {
		return 0, "", errTooLong
	}
	if err != nil {
		return 0, "", fmt.Errorf("%q is not a number; %s", number, unitAdvice)
	}
	if part = one * u.count; part/u.count != one {
		return 0, "", errTooLong
	}
	return part, rest, nil
}
