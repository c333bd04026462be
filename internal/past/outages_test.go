package past

import (
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/spans"
)

func TestCopyOfADepartedNodeKeepsItsOutageAndMakesNoLaterStopACrash(t *testing.T) {
	t.Parallel()
	type periods = []adminapi.Period
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	departed := adminapi.Coverage{
		Now:     at(20),
		Periods: periods{{From: at(1), Until: at(5), This: true}, {From: at(9), Until: at(20), This: true, Cut: true}},
		Idle:    periods{{From: at(5), Until: at(9)}},
	}
	remaining := &adminapi.Coverage{
		Now: at(99), Copies: []adminapi.Copied{{Node: "a", Coverage: departed}},
		Periods: periods{{From: at(15), Until: at(21), Node: "a"}, {From: at(21), Until: at(40), This: true}, {From: at(50), This: true}},
	}

	o := OutagesOf(map[string]*adminapi.Coverage{"b": remaining}, true)
	if !slices.Equal(o.idle, spans.Of(spans.Between(at(5), at(9)))) || !slices.Equal(o.stopped, spans.Of(spans.Between(at(40), at(50)))) || len(o.crashed) > 0 {
		t.Errorf("got %+v, want the copy's idle time, the later stop, and no crash", o)
	}
}

func TestCancelledWaitOfAnEarlierReleaseCountsAsDroppedOnlyIfItsClientCouldNotReturn(t *testing.T) {
	t.Parallel()
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	o := OutagesOf(map[string]*adminapi.Coverage{"a": {Now: at(99), Idle: []adminapi.Period{{From: at(10), Until: at(70)}}}}, true)
	for name, c := range map[string]struct {
		left, recorded int64
		want           bool
	}{
		"restored during the outage": {left: 11, recorded: 70, want: true},
		"left before the outage":     {left: 7, recorded: 70},
		"cancelled at its end":       {left: 70, recorded: 70},
		"left afterwards":            {left: 71, recorded: 76},
	} {
		r := adminapi.Record{ID: uint64(at(c.recorded).UnixNano()), Outcome: "cancelled", Until: at(c.left)}
		if o.MarkDropped(&r); r.WasDropped() != c.want {
			t.Errorf("%s: got dropped %t, want %t", name, r.WasDropped(), c.want)
		}
	}
}
