package spans

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const end = 20

func depth(spans []Span, at time.Duration) (count uint32) {
	for _, s := range spans {
		if s.From <= at && at < s.Until {
			count++
		}
	}
	return count
}

// where returns the set of the times that pass a test.
func where(test func(at time.Duration) bool) (set Set) {
	for at := range time.Duration(end) {
		switch {
		case !test(at):
		case at > 0 && test(at-1):
			set[len(set)-1].Until++
		default:
			set = append(set, Span{at, at + 1})
		}
	}
	return set
}

func TestOperationsAgreeWithACheckOfEachInstant(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // the test must repeat
	draw := func() (spans []Span) {
		for range r.IntN(7) {
			spans = append(spans, Span{time.Duration(r.IntN(end)), time.Duration(r.IntN(end))})
		}
		return spans
	}
	for range 2000 {
		a, b := draw(), draw()
		check := func(name string, got Set, test func(inA, inB uint32) bool) {
			want := where(func(at time.Duration) bool { return test(depth(a, at), depth(b, at)) })
			if !slices.Equal(got, want) {
				t.Fatalf("%s of %v and %v: got %v, want %v", name, a, b, got, want)
			}
		}
		check("Plus", Of(a...).Plus(b...), func(inA, inB uint32) bool { return inA+inB > 0 })
		check("Within", Of(a...).Within(b...), func(inA, inB uint32) bool { return inA > 0 && inB > 0 })
		check("Minus", Of(a...).Minus(b...), func(inA, inB uint32) bool { return inA > 0 && inB == 0 })
		check("NoRoom", Holds{2: a, 9: b}.NoRoom(3), func(inA, inB uint32) bool { return inA+inB >= 3 || (inA > 0 && inA+inB >= 2) })
	}
}
