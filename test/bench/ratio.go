package main

import (
	"fmt"
	"math"

	"golang.org/x/perf/benchmath"
)

const (
	// confidence is the probability with which a spread contains the true median.
	confidence = 0.9
	// minTurns is the smallest number of turns that gives a spread at that confidence.
	minTurns = 5
)

// A ratio compares one figure of two entrants. It divides their turns round by round, which cancels the
// machine's drift.
type ratio struct {
	metric metric
	// median is NaN if an entrant lacks the figure. low and high are its spread, which is infinite with
	// fewer than minTurns turns.
	median, low, high float64
}

// ratioOf returns a over b. Both must come from one call of alternate.
func ratioOf(a, b *entrant, m metric) ratio {
	var quotients []float64
	if a.measured() && b.measured() {
		for i := range min(len(a.samples), len(b.samples)) {
			if dividend, divisor := a.samples[i][m], b.samples[i][m]; dividend > 0 && divisor > 0 {
				quotients = append(quotients, dividend/divisor)
			}
		}
	}
	if quotients == nil {
		return ratio{m, math.NaN(), math.Inf(-1), math.Inf(1)}
	}

	summary := benchmath.AssumeNothing.Summary(benchmath.NewSample(quotients, &benchmath.DefaultThresholds), confidence)
	return ratio{m, summary.Center, toHundredths(summary.Lo), toHundredths(summary.Hi)}
}

// toHundredths rounds as the tables do, so that a spread of 1.00 to 1.00 is a tie.
func toHundredths(value float64) float64 { return math.Round(100*value) / 100 }

// losesBy reports whether the first entrant is worse by more than a fraction, throughout the spread.
func (r ratio) losesBy(fraction float64) bool {
	return r.metric.isWorseBy(r.low, fraction) && r.metric.isWorseBy(r.high, fraction)
}

// isWorseBy reports whether a quotient of two figures shows a loss of more than a fraction.
func (m metric) isWorseBy(quotient, fraction float64) bool {
	if m.moreIsBetter() {
		return quotient < 1-fraction
	}
	return quotient > 1/(1-fraction)
}

// String is like plain, but bold if the first entrant loses.
func (r ratio) String() string { return boldIf(r.losesBy(0), r.plain()) }

// plain returns the median and its spread, and names a tie.
func (r ratio) plain() string {
	switch {
	case math.IsNaN(r.median):
		return ""
	case math.IsInf(r.low, 0) || math.IsInf(r.high, 0):
		return fmt.Sprintf("%.2f (too few turns)", r.median)
	}

	text := fmt.Sprintf("%.2f (%.2f–%.2f)", r.median, r.low, r.high)
	if r.low <= 1 && r.high >= 1 {
		return "tie, " + text
	}
	return text
}
