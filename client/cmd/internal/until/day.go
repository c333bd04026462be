package until

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// dateLayouts has both orders of day and month. A date that fits both is ambiguous.
var dateLayouts = []string{
	"2006-1-2", "2006/1/2", "2006.1.2", "2.1.2006", "2.1.",
	"2/1/2006", "1/2/2006", "2-1-2006", "1-2-2006", "2/1", "1/2",
	"2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006", "2-Jan-2006",
	"2 Jan", "2 January", "Jan 2", "January 2",
}

var (
	ordinal = regexp.MustCompile(`(\d)(?:(?:st|nd|rd|th)\b|\. )`)
	fillers = []string{"at", "on", "of", "the", "this"}
)

// dayWords splits a text in lower case, and drops what has no meaning for the date.
func dayWords(text string) []string {
	words := strings.Fields(strings.ReplaceAll(ordinal.ReplaceAllString(text, "$1 "), ",", " "))
	return slices.DeleteFunc(words, func(word string) bool { return slices.Contains(fillers, word) })
}

// parseDay returns the date that a text in lower case names, as midnight in UTC.
func parseDay(text string, now time.Time) (time.Time, error) {
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	words := dayWords(text)
	text = strings.Join(words, " ")
	switch {
	case text == "", text == "today":
		return today, nil
	case text == "tomorrow":
		return today.AddDate(0, 0, 1), nil
	case text == "yesterday":
		return today.AddDate(0, 0, -1), nil
	case words[0] == "next":
		return time.Time{}, errors.New(`"next" is ambiguous; write the weekday alone for the coming one, or a date`)
	case isNumber(text):
		return time.Time{}, errors.New("a number alone is ambiguous; write a time such as 17:00 or 5pm, or a date")
	}

	coming, isWeekday := comingWeekday(words[0], today)
	switch {
	case !isWeekday:
		return parseDate(text, today)
	case len(words) == 1 && coming.Equal(today):
		return time.Time{}, fmt.Errorf("it is ambiguous, because today is %s; write today or %s", today.Weekday(), today.AddDate(0, 0, 7).Format(time.DateOnly))
	case len(words) == 1:
		return coming, nil
	}

	date, err := parseDate(strings.Join(words[1:], " "), today)
	if err == nil && date.Weekday() != coming.Weekday() {
		err = fmt.Errorf("%s is a %s, and not a %s", date.Format(time.DateOnly), date.Weekday(), coming.Weekday())
	}
	return date, err
}

// comingWeekday returns the first day from today whose name begins with a word of at least three letters.
func comingWeekday(word string, today time.Time) (day time.Time, ok bool) {
	for days := range 7 {
		day = today.AddDate(0, 0, days)
		if len(word) >= 3 && strings.HasPrefix(strings.ToLower(day.Weekday().String()), word) {
			return day, true
		}
	}
	return time.Time{}, false
}

func parseDate(text string, today time.Time) (time.Time, error) {
	var found time.Time
	for _, layout := range dateLayouts {
		date, err := time.Parse(layout, text)
		if err == nil && date.Year() == 0 {
			date, err = withYear(date, today)
		}
		if err != nil {
			continue
		}
		if !found.IsZero() && !found.Equal(date) {
			return time.Time{}, fmt.Errorf("it is ambiguous; write %s or %s", found.Format(time.DateOnly), date.Format(time.DateOnly))
		}
		found = date
	}

	if found.IsZero() {
		return found, errUnknown
	}
	return found, nil
}

// withYear completes a date without a year. It is the coming one, unless it was in the past month. That is
// more likely a slip than a reservation for a year.
func withYear(date, today time.Time) (time.Time, error) {
	earliest := today.AddDate(0, -1, 0)
	full := date.AddDate(earliest.Year(), 0, 0)
	if full.Before(earliest) {
		full = date.AddDate(earliest.Year()+1, 0, 0)
	}
	if full.Day() != date.Day() { // That year has no 29 February.
		return time.Time{}, errUnknown
	}
	return full, nil
}
