package until

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	// endOfDay is a second short of midnight, so that the printed date is the one that the user typed.
	endOfDay = 24*time.Hour - time.Second
	// lastDoubtfulHour is the last hour that, like "5:00", means the afternoon to many people.
	lastDoubtfulHour = 7
)

var (
	// Both patterns capture the hour, the minute, the second, and "a" or "p".
	twelveHours     = regexp.MustCompile(`(?:^| )(\d\d?)(?:[:.](\d\d)(?::(\d\d))?)? ?([ap])\.?m\.?(?:$|[ ,])`)
	twentyFourHours = regexp.MustCompile(`(?:^| )(\d\d?):(\d\d)(?::(\d\d)(?:\.\d+)?)?()(?:$|[ ,])`)

	isoSeparator = regexp.MustCompile(`(\d)t(\d)`)
	namedTimes   = strings.NewReplacer("noon", "12:00", "midnight", "24:00")
)

// cutClock removes the time of day from a text in lower case. Without one, it returns the end of the day.
func cutClock(text string) (rest string, clock time.Duration, err error) {
	text = isoSeparator.ReplaceAllString(namedTimes.Replace(text), "$1 $2")
	m := twelveHours.FindStringSubmatch(text)
	if m == nil {
		m = twentyFourHours.FindStringSubmatch(text)
	}
	if m == nil && len(dayWords(text)) == 0 {
		return "", 0, errUnknown
	}
	if m == nil {
		return text, endOfDay, nil
	}

	hour, minute, second, half := number(m[1]), number(m[2]), number(m[3]), m[4]
	if half == "" && len(m[1]) == 1 && hour >= 1 && hour <= lastDoubtfulHour {
		return "", 0, fmt.Errorf("it is ambiguous; write %02d:%02d or %d:%02[2]d", hour, minute, hour+12)
	}

	valid := minute < 60 && second < 60
	if half != "" {
		valid = valid && hour >= 1 && hour <= 12
		hour %= 12
	}
	if half == "p" {
		hour += 12
	}
	clock = time.Duration(hour*3600+minute*60+second) * time.Second
	if !valid || clock > 24*time.Hour {
		return "", 0, fmt.Errorf("%s is not a time of day", strings.Trim(m[0], " ,"))
	}
	return strings.TrimSpace(strings.Replace(text, m[0], " ", 1)), clock, nil
}

// number converts the digits that a pattern has captured. It returns 0 if there are none.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}
