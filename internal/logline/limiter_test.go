package logline

import (
	"math"
	"testing"
	"time"
)

func TestLimiterCountsPerSubjectAndMinute(t *testing.T) {
	t.Parallel()
	type step struct {
		subject string
		now     time.Duration
		want    int
	}
	for maxSubjects, steps := range map[int][]step{
		0: {
			{"a", 0, 1},
			{"b", time.Second, 1},
			{"a", time.Minute - 1, 2},
			{"a", time.Minute, 1},
			{"b", time.Minute, 2},
		},
		1: {
			{"a", 0, 1},
			{"a", time.Second, 2},
			{"b", time.Second, math.MaxInt},
			{"a", time.Minute, 1},
			{"b", time.Minute + time.Second, math.MaxInt},
			{"b", 2*time.Minute + time.Second, 1}, // a has expired
			{"a", 2*time.Minute + time.Second, math.MaxInt},
		},
	} {
		l := Limiter{MaxSubjects: maxSubjects}
		for _, s := range steps {
			if got := l.Count(s.now, s.subject); got != s.want {
				t.Errorf("MaxSubjects %d: Count(%v, %q) = %d, want %d", maxSubjects, s.now, s.subject, got, s.want)
			}
		}
	}
}
