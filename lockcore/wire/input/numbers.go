package input

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// ErrNoNumber is the error of [Number] for text that has no more specific fault.
var ErrNoNumber = errors.New("expected a whole number")

var (
	leadingZeros = lazyRegexp(`^([+-]?)0[0_]*([0-9])`)
	floatNumber  = lazyRegexp(`^[+-]?[0-9]+(\.[0-9]+)?([eE]\+?[0-9]+)?$`)
	// In 1.000 and 1,000, the separator is a decimal point in some countries.
	groupedNumber = lazyRegexp(`^[0-9]{1,3}([,.' ][0-9]{2,3})*[,.' ][0-9]{3}$`)
	scaledNumber  = lazyRegexp(`(?i)^[0-9.]+ ?([kmg]i?b?|b)$`)
)

// Number parses a whole number, such as 1000, 1_000, 1e3 or 0x3e8. A leading zero does not make it
// octal. Its errors are worded to follow the name and value of an option.
func Number(text string) (int, error) {
	text = Word(text)
	if n, err := strconv.ParseInt(leadingZeros().ReplaceAllString(text, "$1$2"), 0, 0); err == nil {
		return int(n), nil
	}
	switch {
	case groupedNumber().MatchString(text):
		return 0, fmt.Errorf("it has a separator in it; write only digits, such as %s", strings.NewReplacer(",", "", ".", "", "'", "", " ", "").Replace(text))
	case scaledNumber().MatchString(text):
		return 0, errors.New("it has a unit; write the number in full, with digits only")
	}
	// A float64 holds every whole number up to 2^53.
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !floatNumber().MatchString(text) || f != math.Trunc(f) || math.Abs(f) > min(1<<53, math.MaxInt) {
		return 0, ErrNoNumber
	}
	return int(f), nil
}
