package until

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // Windows and small images have no zone files.
)

var (
	// An offset must follow a time of day, because the end of a date looks the same.
	offsetPattern = regexp.MustCompile(`(?i)(?::\d\d(?:[.,]\d+)?|[ap]m)( ?(?:z|(?:utc|gmt)?([+-])([01]?\d)(?::?([0-5]\d))?))$`)
	placePattern  = regexp.MustCompile(`^[A-Za-z]+/[A-Za-z]`)
	// abbreviationPattern matches most names such as CEST, and no month or weekday in capitals.
	abbreviationPattern = regexp.MustCompile(`^(?:[A-Z]{1,2}[SDE]T|[ECMP]T)$`)
)

// CutZone removes the time zone from text. Without one, it returns the zone of now.
func CutZone(text string, now time.Time) (rest string, zone *time.Location, err error) {
	if m := offsetPattern.FindStringSubmatch(text); m != nil {
		seconds := number(m[3])*3600 + number(m[4])*60
		if m[2] == "-" {
			seconds = -seconds
		}
		return strings.TrimSuffix(text, m[1]), time.FixedZone("", seconds), nil
	}

	for word := range strings.FieldsSeq(text) {
		if zone, err := zoneNamed(word, now); zone != nil || err != nil {
			return strings.Replace(text, word, "", 1), zone, err
		}
	}
	return text, now.Location(), nil
}

// zoneNamed returns nil if the word is no zone. It knows only the local abbreviation, because many stand
// for several zones.
func zoneNamed(word string, now time.Time) (*time.Location, error) {
	local, offset := now.Zone()
	switch {
	case strings.EqualFold(word, "UTC"), strings.EqualFold(word, "GMT"):
		return time.UTC, nil
	case strings.EqualFold(word, local):
		return time.FixedZone(local, offset), nil
	case placePattern.MatchString(word):
		return time.LoadLocation(word)
	case abbreviationPattern.MatchString(word):
		return nil, fmt.Errorf("%s is not this machine's time zone, and such names are ambiguous; write an offset such as +01:00, or a place such as Europe/Berlin", word)
	}
	return nil, nil
}

// Instants returns when the clocks of a zone show the reading that wall has in UTC, in order. That is twice or
// never when the clocks change, where [time.Date] would silently pick one time. So it tries the offsets of the
// days before and after.
func Instants(wall time.Time, zone *time.Location) (found []time.Time) {
	for _, days := range []int{-1, 1} {
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := at.Zone(); actual == offset {
			found = append(found, at)
		}
	}
	return slices.CompactFunc(found, time.Time.Equal)
}

// instantOf is like Instants for a reading that must be unique.
func instantOf(wall time.Time, zone *time.Location) (time.Time, error) {
	found := Instants(wall, zone)
	switch len(found) {
	case 0:
		return time.Time{}, fmt.Errorf("%s does not exist, because the clocks go forward then", wall.Format("2006-01-02 15:04"))
	case 1:
		return found[0], nil
	}
	return time.Time{}, fmt.Errorf("it is ambiguous, because the clocks go back then; write %s or %s", found[0].Format(time.RFC3339), found[1].Format(time.RFC3339))
}
