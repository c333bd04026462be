package input

import (
	"strings"
	"testing"
)

func TestNumberIsDecimalUnlessItNamesItsBase(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"0": 0, "00": 0, "010": 10, "08": 8, "-010": -10, "+007": 7, "0_10": 10, "1_000": 1000, "0x10": 16, "0o10": 8, "1e6": 1e6, "2.5E3": 2500, "5.0": 5, " ５\r": 5,
	} {
		if got, err := Number(text); err != nil || got != want {
			t.Errorf("Number(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
	for want, texts := range map[string][]string{
		"such as 1000000":         {"1,000,000", "1.000.000", "1 000 000", "1'000'000", "10,00,000"},
		"it has a separator":      {"1.000"},
		"it has a unit":           {"10k", "1 MiB", "1.5M"},
		"expected a whole number": {"", "1.5", "1,5", "inf", "NaN", "0x1p4", "1e30", "99999999999999999999", "five"},
	} {
		for _, text := range texts {
			if got, err := Number(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Number(%q) = %d, %v; want an error with %q", text, got, err, want)
			}
		}
	}
}
