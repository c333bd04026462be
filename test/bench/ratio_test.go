package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/load"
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

func TestComparisonWithAReleaseShowsTheRatioToASecondProcess(t *testing.T) {
	t.Parallel()
	s := &suite{ctx: t.Context(), order: fixedOrder(), options: options{against: "0.4"}}
	rates := map[string]float64{"ours": 100, "ours of 0.4": 50, "ours, control": 80}
	s.alternate("a load", s.enterSides(lockServer("ours"), func(u setup) *entrant { return withRates(nil, rates[u.name]) }))
	want := []string{"per second", "50", "100", "2.00 (2.00–2.00)", "1.25 (1.25–1.25)"}
	if got := s.table(changesTitle).rows[1][1:]; !slices.Equal(got, want) {
		t.Errorf("got the cells %q, want %q", got, want)
	}
}

// withRates returns an entrant whose turns have the first rates, and from then on the later one.
func withRates(first []float64, later float64) *entrant {
	e := &entrant{name: "ours", rounds: minTurns}
	e.open = func() (turn, error) {
		return func(*load.Histogram) (sample, error) {
			if taken := len(e.samples); taken < len(first) {
				return sample{perSecond: first[taken]}, nil
			}
			return sample{perSecond: later}, nil
		}, nil
	}
	return e
}

func TestLoadThatSeemsSlowerIsJudgedOnMoreTurns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name            string
		first           []float64
		later           float64
		turns, failures int
	}{
		{"as fast", nil, 100, 5, 0},
		{"slower", nil, 88, 20, 1},
		{"slower by chance", []float64{80, 85, 89, 70, 75}, 100, 20, 0},
		{"slower, with one lucky turn", []float64{105}, 80, 20, 1},
	} {
		e := withRates(c.first, c.later)
		e.before, e.control = withRates(nil, 100), withRates(nil, 100)
		s := &suite{ctx: t.Context(), order: fixedOrder(), options: options{against: "0.4"}}
		s.alternate("a load", e)
		if len(e.samples) != c.turns || len(e.before.samples) != c.turns || len(e.control.samples) != c.turns || s.failures != c.failures {
			t.Errorf("%s: got %d and %d turns with %d failures, want %d turns with %d",
				c.name, len(e.samples), len(e.before.samples), s.failures, c.turns, c.failures)
		}
	}
}
