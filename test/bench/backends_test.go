package main

import (
	"maps"
	"testing"
	"time"
)

func TestBackEndsReportIdleTimeAndExcess(t *testing.T) {
	b := &backEnds{limit: 1, running: make([]int, 1)}
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	b.end(0, b.begin(0, at(0)), at(2))
	second := b.begin(0, at(3))
	b.end(0, b.begin(0, at(4)), at(9))
	b.end(0, second, at(9))

	want := sample{perSecond: 0.5, busyPct: 75, overLimit: 1}
	if got := b.takeSample(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
