package script

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Vars holds the variables of a scenario. A match never changes its receiver. It returns the
// variables that apply afterwards, so a partial match leaves no trace.
type Vars map[string]string

var variable = regexp.MustCompile(`\$([a-zA-Z]\w*|\{\w+\})`)

func nameOf(reference string) string { return strings.Trim(reference, "${}") }

// With returns a copy of v in which name has the value.
func (v Vars) With(name, value string) Vars {
	next := Vars{}
	maps.Copy(next, v)
	next[nameOf(name)] = value
	return next
}

// Expand joins words with spaces and replaces the variables. An unset one stays, and is an error.
func (v Vars) Expand(words ...string) (text string, err error) {
	if text = strings.Join(words, " "); !strings.Contains(text, "$") {
		return text, nil
	}
	text = variable.ReplaceAllStringFunc(text, func(reference string) string {
		value, ok := v[nameOf(reference)]
		if !ok {
			err = fmt.Errorf("%s is not set", reference)
			return reference
		}
		return value
	})
	return text, err
}

// Show is like Expand for patterns, in which a variable may be unset.
func (v Vars) Show(words ...string) string {
	text, _ := v.Expand(words...)
	return text
}

// Match matches the value of a field. Times in a range count as milliseconds.
func (v Vars) Match(pattern, value string) (Vars, bool) {
	return v.match(pattern, value, time.Millisecond)
}

// MatchLine matches a line of the lock protocol. Times in a range count as seconds.
func (v Vars) MatchLine(patterns []string, line string) (_ Vars, ok bool) {
	words := strings.Split(line, " ")
	for i, pattern := range patterns {
		if pattern == "..." && i == len(patterns)-1 {
			return v, true
		}
		if rest, ok := strings.CutSuffix(pattern, "..."); ok && i == len(patterns)-1 {
			return v.Match(rest, strings.Join(words, " "))
		}
		n := 1 + strings.Count(v.Show(pattern), " ") // A key may have spaces.
		if n > len(words) {
			return nil, false
		}
		if word := strings.Join(words[:n], " "); i == 0 {
			v, ok = v.matchOp(pattern, word)
		} else {
			v, ok = v.match(pattern, word, time.Second)
		}
		if !ok {
			return nil, false
		}
		words = words[n:]
	}
	return v, len(words) == 0
}

func (v Vars) matchOp(pattern, word string) (Vars, bool) {
	pattern, wantFacts, needsFacts := strings.Cut(pattern, "+")
	word, facts, _ := strings.Cut(word, "+")
	if needsFacts && facts != v.Show(wantFacts) {
		return nil, false
	}

	wantOp, wantTag, needsTag := strings.Cut(pattern, "#")
	op, tag, hasTag := strings.Cut(word, "#")
	v, ok := v.Match(wantOp, op)
	if !ok || !needsTag {
		return v, ok
	}
	v, ok = v.Match(wantTag, tag)
	return v, ok && hasTag
}

func (v Vars) match(pattern, value string, unit time.Duration) (Vars, bool) {
	if opposite, ok := strings.CutPrefix(pattern, "!"); ok {
		_, ok = v.match(opposite, value, unit)
		return v, !ok
	}
	for choice := range strings.SplitSeq(pattern, "|") {
		if least, most, ok := parseRange(v.Show(choice), unit); ok {
			if n, err := strconv.ParseFloat(value, 64); err == nil && least <= n && n <= most {
				return v, true
			}
		} else if next, ok := v.glob(choice, value); ok {
			return next, true
		}
	}
	return nil, false
}

// glob matches text, stars and variables.
func (v Vars) glob(pattern, value string) (Vars, bool) {
	if pattern == "" {
		return v, value == ""
	}
	head, literal := pattern[:1], pattern[:1]
	if head == "*" {
		return v.globAny("", pattern[1:], value)
	}
	if head == "$" {
		if at := variable.FindStringIndex(pattern); at != nil && at[0] == 0 {
			var isSet bool
			head = pattern[:at[1]]
			if literal, isSet = v[nameOf(head)]; !isSet {
				return v.globAny(head, pattern[len(head):], value)
			}
		}
	}
	if !strings.HasPrefix(value, literal) {
		return nil, false
	}
	return v.glob(pattern[len(head):], value[len(literal):])
}

// globAny matches any text and then the pattern. If name is not empty, that variable gets the text,
// which must not be empty either.
func (v Vars) globAny(name, pattern, value string) (Vars, bool) {
	for n := len(value); n >= min(len(name), 1); n-- {
		next := v
		if name != "" {
			next = v.With(name, value[:n])
		}
		if next, ok := next.glob(pattern, value[n:]); ok {
			return next, true
		}
	}
	return nil, false
}

// Bounds returns the ends of a range such as "2..4" or "2..". A number is a range of one.
func Bounds(text string) (least, most float64, ok bool) {
	if !strings.Contains(text, "..") {
		text += ".." + text
	}
	return parseRange(text, time.Millisecond)
}

func parseRange(text string, unit time.Duration) (least, most float64, ok bool) {
	ends := strings.Split(text, "..")
	if len(ends) != 2 || text == ".." {
		return 0, 0, false
	}
	bounds := [2]float64{math.Inf(-1), math.Inf(1)}
	for i, end := range ends {
		if n, err := strconv.ParseFloat(end, 64); err == nil {
			bounds[i] = n
		} else if d, err := time.ParseDuration(end); err == nil {
			bounds[i] = float64(d) / float64(unit)
		} else if end != "" {
			return 0, 0, false
		}
	}
	return bounds[0], bounds[1], true
}
