package input

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// unit is how many of one of Go's units something is.
type unit struct {
	count time.Duration
	name  string
}

// units are what may follow a number.
var units = map[string]unit{
	"ns": {1, "ns"}, "us": {1, "us"}, "µs": {1, "us"}, "μs": {1, "us"}, "ms": {1, "ms"},
	"s": {1, "s"}, "sec": {1, "s"}, "secs": {1, "s"}, "second": {1, "s"}, "seconds": {1, "s"},
	"m": {1, "m"}, "min": {1, "m"}, "mins": {1, "m"}, "minute": {1, "m"}, "minutes": {1, "m"},
	"h": {1, "h"}, "hour": {1, "h"}, "hours": {1, "h"},
	"d": {24, "h"}, "day": {24, "h"}, "days": {24, "h"},
	"w": {7 * 24, "h"}, "week": {7 * 24, "h"}, "weeks": {7 * 24, "h"},
}

const unitsToWrite = "write ms, s, m, h or d, such as 1m30s"

// longestDuration bounds the text of a duration, in bytes.
const longestDuration = 100

// Duration reads a number and its unit, or several: 250ms, 30s, 1m30s, 1.5h, 7d. Only 0
// needs no unit. It takes all that [time.ParseDuration] takes. An error is a sentence
// about the duration.
func Duration(text string) (time.Duration, error) {
	rest := Word(text)
	if rest == "" || len(rest) > longestDuration {
		return 0, errNoDuration
	}
	if number, err := strconv.ParseFloat(rest, 64); err == nil && number != 0 && isDigit(rest[len(rest)-1]) {
		return 0, fmt.Errorf("it needs a unit: write %ss for seconds", rest)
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

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

var (
	errNoDuration = errors.New("expected a duration, such as 10s or 1m30s")
	errTooLong    = errors.New("it is too long; write at most 290 years")
)

// durationPart reads one number and its unit, and returns what follows.
func durationPart(text string) (part time.Duration, rest string, err error) {
	behind := strings.TrimLeft(text, "0123456789.")
	number := text[:len(text)-len(behind)]
	behind = strings.TrimLeft(behind, " ")
	end := strings.IndexAny(behind, "0123456789. ,+-")
	if end < 0 {
		end = len(behind)
	}
	word, rest := behind[:end], behind[end:]
	u, known := units[word]
	switch {
	case number == "":
		return 0, "", errNoDuration
	case strings.HasPrefix(behind, ","):
		return 0, "", errors.New("it has a comma in it; write a point, such as 1.5h")
	case word == "":
		return 0, "", fmt.Errorf("%s needs a unit: write %ss for seconds", number, number)
	case !known:
		return 0, "", fmt.Errorf("there is no unit %q; %s", word, unitsToWrite)
	}
	one, err := time.ParseDuration(number + u.name)
	if err != nil && strings.Count(number, ".") <= 1 && number != "." {
		return 0, "", errTooLong
	}
	if err != nil {
		return 0, "", fmt.Errorf("%q is no number; %s", number, unitsToWrite)
	}
	if part = one * u.count; part/u.count != one {
		return 0, "", errTooLong
	}
	return part, rest, nil
}
