package copies

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"sort"
)

// Spans is a set of tokens, as ascending ranges that do not overlap.
type Spans []Span

// Span has the tokens from First to Last.
type Span struct{ First, Last uint64 }

func (s Spans) has(token uint64) bool {
	i := sort.Search(len(s), func(i int) bool { return s[i].Last >= token })
	return i < len(s) && s[i].First <= token
}

// union returns the set of the tokens in any of the ranges, which it reorders.
func union(ranges []Span) (all Spans) {
	slices.SortFunc(ranges, func(a, b Span) int { return cmp.Compare(a.First, b.First) })
	for _, r := range ranges {
		if end := len(all) - 1; end >= 0 && r.First <= all[end].Last {
			all[end].Last = max(all[end].Last, r.Last)
		} else {
			all = append(all, r)
		}
	}
	return all
}

// without returns the set without the tokens, which it reorders.
func (s Spans) without(tokens []uint64) (rest Spans) {
	slices.Sort(tokens)
	for _, span := range s {
		for ; len(tokens) > 0 && tokens[0] <= span.Last; tokens = tokens[1:] {
			if tokens[0] > span.First {
				rest = append(rest, Span{span.First, tokens[0] - 1})
			}
			span.First = max(span.First, tokens[0]+1)
		}
		if span.First <= span.Last {
			rest = append(rest, span)
		}
	}
	return rest
}

// MarshalJSON writes the bounds of all ranges as one list. Each number is the distance from the one before,
// because a token has 19 digits and a copy can have a range for each of its locks.
func (s Spans) MarshalJSON() ([]byte, error) {
	var steps []uint64
	var last uint64
	for _, span := range s {
		steps = append(steps, span.First-last, span.Last-span.First)
		last = span.Last
	}
	return json.Marshal(steps)
}

var errBadSpans = errors.New("the ranges of tokens are incomplete or out of order")

// UnmarshalJSON is the inverse of MarshalJSON.
func (s *Spans) UnmarshalJSON(text []byte) error {
	var steps []uint64
	if err := json.Unmarshal(text, &steps); err != nil {
		return err
	}
	if len(steps)%2 != 0 {
		return errBadSpans
	}

	*s = nil
	var last uint64
	for pair := range slices.Chunk(steps, 2) {
		span := Span{last + pair[0], last + pair[0] + pair[1]}
		if span.First <= last || span.Last < span.First {
			return errBadSpans
		}
		*s = append(*s, span)
		last = span.Last
	}
	return nil
}
