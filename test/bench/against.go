package main

import (
	"fmt"
	"math"
)

// changesTitle is the title of the only table that a run with -against prints.
const changesTitle = "Before and after"

// maxSlowdown is the fraction by which a figure may be worse than with -against. Two processes of one
// program can differ by some percent in all their turns.
const maxSlowdown = 0.1

// earlier returns u with the server of -against, if there is one and u is a lock server.
func (s *suite) earlier(u setup) (before setup, ok bool) {
	before = u
	before.name, before.before = u.name+" of "+s.against, true
	return before, s.against != "" && !u.isPeer() && !u.before
}

// addChange compares an entrant's figures before and after the change. A clear slowdown fails the run.
// A latency never does, because at full load it follows from the rate.
func (s *suite) addChange(what string, e *entrant) {
	if !e.measured() || !e.before.measured() {
		return
	}
	t := s.table(changesTitle, "", "figure", s.against, "now", "ratio")
	for _, m := range []metric{perSecond, cpuMicros, bytesEach, corePct, waitMillis, p99Micros} {
		r := ratioOf(e, e.before, m)
		if math.IsNaN(r.median) {
			continue
		}
		t.add(s.section+": "+e.name+", "+what, string(m), short(e.before.median(m)), short(e.median(m)), r.String())
		if m != p99Micros && r.losesBy(maxSlowdown) {
			s.fail(s.section+": "+e.name, what, fmt.Errorf("the figure %q is %s times that of %s", m, r.plain(), s.against))
		}
	}
}
