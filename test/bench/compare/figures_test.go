package main

import "testing"

func TestShortKeepsThreeDigits(t *testing.T) {
	t.Parallel()
	for want, v := range map[string]float64{
		"0": 0, "0.0123": 0.01234, "0.563": 0.5627, "4.60": 4.6, "47.8": 47.81, "478": 478.1, "1.00k": 999.7,
		"39.4k": 39_412, "1.00M": 999_900, "1.46M": 1_463_000,
	} {
		if got := short(v); got != want {
			t.Errorf("short(%v): got %s, want %s", v, got, want)
		}
	}
}

func TestSpreadShowsMedianAndRange(t *testing.T) {
	t.Parallel()
	for want, f := range map[string]figures{"3.00 (3.00–3.00)": {3}, "2.50 (1.00–9.00)": {1, 2, 3, 9}} {
		if got := f.spread(); got != want {
			t.Errorf("spread of %v: got %s, want %s", f, got, want)
		}
	}
}
