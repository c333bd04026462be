package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/plot"
)

func TestCurvesHaveAllLabels(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plot.svg")
	grown := panel{unit: "µs", title: "connections", lines: []line{{kind: caddylockKind}, {kind: redisKind}}}
	for _, size := range []int{10, 10_000} {
		grown.ticks = append(grown.ticks, plot.Tick{Value: float64(size), Label: sizeText(size)})
		grown.lines[0].points = append(grown.lines[0].points, point{float64(size), figures{1, 2, 3}})
	}
	if err := writeCurves(file, []panel{grown, {unit: "ms", title: "cores", lines: grown.lines[:1]}}); err != nil {
		t.Fatal(err)
	}
	text := textOf(t, file)
	for _, want := range []string{"µs", "connections", "ms", "cores", "10k", caddylockKind.name, redisKind.name} {
		if !strings.Contains(text, want) {
			t.Errorf("the plot lacks %q in its text %q", want, text)
		}
	}
}

func TestUpToEndsAtTheLimit(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		last, first, factor int
		want                []int
	}{
		{10_000, 10, 10, []int{10, 100, 1000, 10_000}},
		{7500, 10, 10, []int{10, 100, 1000, 7500}},
		{5, 10, 10, []int{5}},
	} {
		if got := upTo(test.last, test.first, test.factor); !slices.Equal(got, test.want) {
			t.Errorf("upTo(%d): got %v, want %v", test.last, got, test.want)
		}
	}
}

func TestSizeTextIsExact(t *testing.T) {
	t.Parallel()
	for want, size := range map[string]int{"16": 16, "1024": 1024, "7.5k": 7500, "10k": 10_000, "1M": 1_000_000} {
		if got := sizeText(size); got != want {
			t.Errorf("sizeText(%d): got %s, want %s", size, got, want)
		}
	}
}
