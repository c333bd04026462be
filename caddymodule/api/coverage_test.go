package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestUnknownTimesAreThoseThatNoAnsweringNodeHas(t *testing.T) {
	t.Parallel()
	type periods = []adminapi.Period
	period := func(node string, from, until int64) adminapi.Period { // in milliseconds; 0 is an open end
		p := adminapi.Period{From: time.UnixMilli(from), This: node == "", Node: node}
		if until != 0 {
			p.Until = time.UnixMilli(until)
		}
		return p
	}
	crashed := period("", 1000, 3000)
	crashed.Cut = true

	// a and b answer, and c does not.
	for name, c := range map[string]struct {
		a, b periods
		want string
	}{
		"a handoff":           {periods{period("", 1000, 3000), period("b", 3001, 0)}, periods{period("", 3020, 0)}, ""},
		"a partition":         {periods{period("", 1000, 0)}, periods{period("", 2000, 4000)}, ""},
		"a restart":           {periods{period("", 1000, 3000), period("", 9000, 0)}, nil, "3000-9000 down"},
		"a short crash":       {periods{crashed, period("", 3500, 0)}, nil, "3000-3500 lost a"},
		"no active node":      {periods{period("", 1000, 3000)}, nil, "3000-0 down"},
		"a lost file":         {periods{period("", 1000, 3000), period("b", 3000, 0)}, periods{period("", 8000, 0)}, "3000-8000 lost b"},
		"two saw a dead node": {periods{period("", 1000, 3000), period("c", 3000, 5000)}, periods{period("c", 4000, 7000), period("", 9000, 0)}, "3000-7000 unreachable c, 7000-9000 down"},
	} {
		times := timeline{unanswered: []adminapi.Gap{{Node: "c", Reason: adminapi.GapUnreachable}}}
		times.add("a", &adminapi.Coverage{Periods: c.a})
		times.add("b", &adminapi.Coverage{Periods: c.b})
		var coverage adminapi.Coverage
		times.complete(&coverage)

		var got []string
		for _, g := range coverage.Unknown {
			got = append(got, strings.TrimSpace(fmt.Sprintf("%d-%d %s %s", max(0, g.From.UnixMilli()), max(0, g.Until.UnixMilli()), g.Reason, g.Node)))
		}
		if got[0] != "0-1000 before" || strings.Join(got[1:], ", ") != c.want {
			t.Errorf("%s: got %q, want the time before and %q", name, got, c.want)
		}
	}
}

func TestActiveNodeThatIsNoPeerHasLeftTheCluster(t *testing.T) {
	t.Parallel()
	periods := []adminapi.Period{{From: time.Unix(1, 0), Until: time.Unix(5, 0), Node: "b"}, {From: time.Unix(5, 0), This: true}}
	for askedAll, want := range map[bool]string{true: "b was active and has left the cluster", false: "b was active and was not asked"} {
		times := timeline{askedAll: askedAll}
		times.add("a", &adminapi.Coverage{Periods: periods})
		var coverage adminapi.Coverage
		times.complete(&coverage)

		if got := coverage.Unknown; len(got) != 2 || got[1].Text != want {
			t.Errorf("got %+v, want the time before and %q", got, want)
		}
	}
}

func TestChartHasThePointsOfWhicheverNodeWasActive(t *testing.T) {
	t.Parallel()
	point := func(second int64, active bool) adminapi.Point {
		return adminapi.Point{Time: time.Unix(second, 0), Active: active}
	}
	own := []adminapi.Point{point(60, true), point(120, false), point(180, false), point(240, false)}
	peer := []adminapi.Point{point(70, false), point(130, true)}

	got := mergePoints(own, slices.Concat(own, peer))
	if want := []adminapi.Point{own[0], peer[1], own[3]}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestNodeThatWaitsInDoubtAfterACrashIsNotCalledDown(t *testing.T) {
	t.Parallel()
	crashed, restarted := time.Unix(3, 0), time.Unix(9, 0)
	coverage := adminapi.Coverage{
		Periods: []adminapi.Period{{From: time.Unix(1, 0), Until: crashed, This: true, Cut: true}}, Idle: []adminapi.Period{{From: restarted}},
	}
	var times timeline
	times.add("a", &coverage)
	times.complete(&coverage)

	gaps := coverage.Unknown
	if len(gaps) != 3 || gaps[1].Reason != adminapi.GapLost || !gaps[1].Until.Equal(restarted) || strings.Contains(gaps[2].Text, "down") {
		t.Errorf("got %+v, want a node that is down only until its restart", gaps)
	}
}
