// Package spans calculates with stretches of time. A time is a duration since an origin of the caller's
// choice.
package spans

import (
	"cmp"
	"slices"
	"time"
)

// Span is the time from From up to Until. It is empty unless From is earlier.
type Span struct{ From, Until time.Duration }

// Between returns the span between two times, with the Unix epoch as its origin.
func Between(from, until time.Time) Span {
	return Span{from.Sub(time.Unix(0, 0)), until.Sub(time.Unix(0, 0))}
}

// Times undoes [Between].
func (s Span) Times() (from, until time.Time) {
	return time.Unix(0, int64(s.From)).UTC(), time.Unix(0, int64(s.Until)).UTC()
}

// Length returns 0 for an empty span.
func (s Span) Length() time.Duration {
	if s.Until <= s.From {
		return 0
	}
	return s.Until - s.From
}

// Overlap returns the time that is in both spans, which may be empty.
func (s Span) Overlap(other Span) Span {
	return Span{max(s.From, other.From), min(s.Until, other.Until)}
}

// Set has sorted spans that are not empty and do not touch. No method changes it.
type Set []Span

// Of returns the time that any of the spans covers.
func Of(spans ...Span) Set { return AtLeast(1, spans) }

// isSet reports whether the spans already form a set.
func isSet(spans []Span) bool {
	for i, s := range spans {
		touchesPrevious := i > 0 && s.From <= spans[i-1].Until
		if s.Length() == 0 || touchesPrevious {
			return false
		}
	}
	return true
}

// AtLeast returns the time that n or more of the spans cover. n must be positive.
func AtLeast(n int, spans []Span) (set Set) {
	type edge struct {
		at   time.Duration
		step int
	}
	edges := make([]edge, 0, 2*len(spans))
	for _, s := range spans {
		if s.From < s.Until {
			edges = append(edges, edge{s.From, 1}, edge{s.Until, -1})
		}
	}
	// A start goes before an end at the same time, so that spans that touch are joined.
	slices.SortFunc(edges, func(a, b edge) int { return cmp.Or(cmp.Compare(a.at, b.at), b.step-a.step) })

	var from time.Duration
	depth := 0
	for _, e := range edges {
		depth += e.step
		if e.step > 0 && depth == n {
			from = e.at
		}
		if e.step < 0 && depth == n-1 && from < e.at {
			set = append(set, Span{from, e.at})
		}
	}
	return set
}

// Plus returns the time in the set or in any of the spans.
func (set Set) Plus(spans ...Span) Set { return AtLeast(1, slices.Concat(set, spans)) }

// Within returns the time of the set that is also in one of the spans.
func (set Set) Within(spans ...Span) (common Set) {
	if !isSet(spans) {
		spans = Of(spans...)
	}

	for len(set) > 0 && len(spans) > 0 {
		a, b := set[0], spans[0]
		if overlap := a.Overlap(b); overlap.Length() > 0 {
			common = append(common, overlap)
		}
		if a.Until < b.Until {
			set = set[1:]
		} else {
			spans = spans[1:]
		}
	}
	return common
}

// Minus returns the time of the set that is in none of the spans.
func (set Set) Minus(spans ...Span) Set {
	if len(set) == 0 {
		return nil
	}

	var gaps []Span
	from := set[0].From
	for _, s := range Of(spans...) {
		gaps = append(gaps, Span{from, s.From})
		from = s.Until
	}
	return set.Within(append(gaps, Span{from, set[len(set)-1].Until})...)
}

// Over returns the spans that are longer than length.
func (set Set) Over(length time.Duration) Set {
	return slices.DeleteFunc(slices.Clone(set), func(s Span) bool { return s.Length() <= length })
}

// Length returns the total time.
func (set Set) Length() (total time.Duration) {
	for _, s := range set {
		total += s.Length()
	}
	return total
}
