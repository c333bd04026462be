package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// figures holds repeated measurements of one quantity, in ascending order.
type figures []float64

// collect extracts one figure from each sample.
func collect(samples []*sample, figure func(*sample) float64) figures {
	f := make(figures, len(samples))
	for i, s := range samples {
		f[i] = figure(s)
	}
	slices.Sort(f)
	return f
}

func (f figures) median() float64 { return (f[(len(f)-1)/2] + f[len(f)/2]) / 2 }

func (f figures) min() float64 { return f[0] }

func (f figures) max() float64 { return f[len(f)-1] }

// spread formats the figures as "median (minimum–maximum)".
func (f figures) spread() string {
	return fmt.Sprintf("%s (%s–%s)", short(f.median()), short(f.min()), short(f.max()))
}

// short formats v with three significant digits and a suffix k or M.
func short(v float64) string {
	if v == 0 {
		return "0"
	}
	// Round first, because 999.7 becomes 1.00k.
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)
	v, unit := thousands(v)
	decimals := max(0, 2-int(math.Floor(math.Log10(math.Abs(v)))))
	return strconv.FormatFloat(v, 'f', decimals, 64) + unit
}

func thousands(v float64) (scaled float64, unit string) {
	switch {
	case v >= 1e6:
		return v / 1e6, "M"
	case v >= 1e3:
		return v / 1e3, "k"
	}
	return v, ""
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
