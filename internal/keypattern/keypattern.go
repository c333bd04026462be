// Package keypattern expands the patterns with which users name the members of a pool.
package keypattern

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
)

var (
	// braces matches a list or a range. Other braces are part of the key, as in a shell.
	braces      = regexp.MustCompile(`\{[^{}]*(,|\.\.)[^{}]*\}`)
	numberRange = regexp.MustCompile(`^(\d{1,9})\.\.(\d{1,9})$`)

	errTooManyKeys = fmt.Errorf("it names more than %d keys, which is the limit of a pool", wire.MaxMembers)
	errLongKey     = fmt.Errorf("it names a key of more than %d bytes", wire.MaxKey)
)

// Keys returns the keys that a pattern names, in its order. It expands ranges such as gpu/{0..3} or
// db{01..12}, and lists such as {blue,green}. Any other text names itself.
func Keys(pattern string) ([]string, error) {
	keys := []string{""}
	for pattern != "" {
		before, choices, after, err := cutBraces(pattern)
		if err != nil {
			return nil, err
		}
		if len(keys)*len(choices) > wire.MaxMembers {
			return nil, errTooManyKeys
		}

		var longer []string
		for _, key := range keys {
			for _, choice := range choices {
				if len(key)+len(before)+len(choice) > wire.MaxKey {
					return nil, errLongKey
				}
				longer = append(longer, key+before+choice)
			}
		}
		keys, pattern = longer, after
	}
	return keys, nil
}

// cutBraces splits a pattern at its first list or range. Without one, the only choice is empty.
func cutBraces(pattern string) (before string, choices []string, after string, err error) {
	at := braces.FindStringIndex(pattern)
	if at == nil {
		return pattern, []string{""}, "", nil
	}

	before, after = pattern[:at[0]], pattern[at[1]:]
	inner := pattern[at[0]+1 : at[1]-1]
	switch {
	case strings.Count(before, "{") > strings.Count(before, "}"):
		err = fmt.Errorf("{%.40s} is inside other braces; write several patterns", inner)
	case strings.Contains(inner, ".."):
		choices, err = numbersOf(inner)
	case strings.Contains(inner, ", "):
		err = fmt.Errorf("{%.40s} has a space after a comma; remove it", inner)
	default:
		choices = strings.SplitN(inner, ",", wire.MaxMembers+1)
	}
	return before, choices, after, err
}

// numbersOf expands a range without its braces. A leading zero gives all numbers the same width.
func numbersOf(text string) (numbers []string, err error) {
	ends := numberRange.FindStringSubmatch(text)
	if ends == nil {
		return nil, fmt.Errorf("{%.40s} is no range; write two whole numbers, as in {0..3}, or a list, as in {a,b}", text)
	}

	first, _ := strconv.Atoi(ends[1]) // The pattern has checked both.
	last, _ := strconv.Atoi(ends[2])
	switch {
	case first > last:
		return nil, fmt.Errorf("{%s} is empty; write the smaller number first", text)
	case last-first >= wire.MaxMembers:
		return nil, errTooManyKeys
	}

	width := 0
	if ends[1] != strconv.Itoa(first) || ends[2] != strconv.Itoa(last) {
		width = max(len(ends[1]), len(ends[2]))
	}
	for n := first; n <= last; n++ {
		numbers = append(numbers, fmt.Sprintf("%0*d", width, n))
	}
	return numbers, nil
}
