package main

import (
	"strings"
	"testing"
)

// measuredAs returns an entrant with one figure for each turn.
func measuredAs(m metric, values ...float64) *entrant {
	e := &entrant{name: "ours"}
	for _, value := range values {
		e.samples = append(e.samples, sample{m: value})
	}
	return e
}

func TestRatioNamesItsSpreadAndTies(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		metric metric
		ours   []float64
		want   string
	}{
		{perSecond, []float64{11, 24, 39, 56, 75}, "1.30 (1.10–1.50)"},
		{perSecond, []float64{9, 24, 39, 56, 75}, "tie, 1.30 (0.90–1.50)"},
		{perSecond, []float64{9, 16, 21, 24, 25}, "**0.70 (0.50–0.90)**"},
		{cpuMicros, []float64{9, 16, 21, 24, 25}, "0.70 (0.50–0.90)"},
		{p99Micros, []float64{11, 24, 39, 56, 75}, "**1.30 (1.10–1.50)**"},
		{perSecond, []float64{5, 10}, "0.50 (too few turns)"},
		{perSecond, []float64{9.98, 19.98, 29.98, 39.98, 49.98}, "tie, 1.00 (1.00–1.00)"},
		{perSecond, nil, ""},
	} {
		drifting := measuredAs(c.metric, 10, 20, 30, 40, 50)
		if got := ratioOf(measuredAs(c.metric, c.ours...), drifting, c.metric).String(); got != c.want {
			t.Errorf("%s %v: got %q, want %q", c.metric, c.ours, got, c.want)
		}
	}
}

func TestOnlyAClearSlowdownFailsTheComparisonWithARelease(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		metric metric
		now    []float64
		fails  bool
	}{
		{perSecond, []float64{80, 85, 89, 70, 75}, true},
		{perSecond, []float64{80, 85, 95, 70, 75}, false},
		{perSecond, []float64{150, 150, 150, 150, 150}, false},
		{cpuMicros, []float64{120, 130, 115, 150, 125}, true},
		{cpuMicros, []float64{80, 85, 89, 70, 75}, false},
	} {
		e := measuredAs(c.metric, c.now...)
		e.before = measuredAs(c.metric, 100, 100, 100, 100, 100)
		s := &suite{options: options{against: "0.4"}}
		s.addChange("a load", e)
		if named := strings.Contains(strings.Join(s.notes, ""), "ours, a load"); named != c.fails || (s.failures > 0) != c.fails {
			t.Errorf("%s %v: got %d failures and the notes %q, want a failure: %t", c.metric, c.now, s.failures, s.notes, c.fails)
		}
	}
}
