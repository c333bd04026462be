package main

import (
	"encoding/xml"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

func TestHeadlineHasLinearBarsWithFigures(t *testing.T) {
	t.Parallel()
	rate := func(pairs int64) []*sample {
		return []*sample{{Result: load.Result{Pairs: pairs, Elapsed: time.Second}}}
	}
	var measured []table
	for _, s := range headlineScenarios {
		measured = append(measured, table{scenario: s, rows: []*row{
			{kind: echoKind, samples: rate(900_000)},
			{kind: caddylockKind, samples: rate(100_000)},
			{kind: redisKind, samples: rate(25_000)},
			{kind: etcdKind, err: io.EOF},
		}})
	}
	if got := headlineGroups(measured[1:]); got != nil {
		t.Errorf("got %d groups although a scenario is missing, want none", len(got))
	}
	var chart struct {
		Texts []string `xml:"text"`
		Bars  []struct {
			Width float64 `xml:"width,attr"`
		} `xml:"rect"`
	}
	if err := xml.Unmarshal(barChart(headlineGroups(measured)), &chart); err != nil {
		t.Fatal(err)
	}
	if bars := chart.Bars; len(bars) != 2*len(measured) || bars[0].Width != longestBar || bars[1].Width != longestBar/4 {
		t.Errorf("got bars %v, want a full bar and a quarter bar in each group", bars)
	}
	for _, want := range []string{headlineScenarios[0].title, caddylockKind.name, "100k", redisKind.name, "25.0k"} {
		if !slices.Contains(chart.Texts, want) {
			t.Errorf("got texts %q, want %q among them", chart.Texts, want)
		}
	}
}
