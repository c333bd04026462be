package main

import (
	"fmt"
	"math"
	"slices"
)

// changesTitle is the title of the table that a run with -against prints in place of all others but the fleet's.
const changesTitle = "Before and after"

// maxSlowdown is the fraction by which a figure may be worse than with -against. Two processes of one
// program can differ by some percent in all their turns.
const maxSlowdown = 0.1

// closerLook is the factor by which the turns of an entrant grow if it seems slower.
const closerLook = 4

// judged lists the figures that can fail a run. A latency cannot, because at full load it follows from the rate.
var judged = []metric{perSecond, cpuMicros, bytesEach, corePct, waitMillis, bytesPerSecond}

// earlier returns u with the server of -against, if there is one and u is a lock server.
func (s *suite) earlier(u setup) (before setup, ok bool) {
	before = u
	before.name, before.before = u.name+" of "+s.against, true
	return before, s.against != "" && !u.isPeer() && !u.before
}

// controlOf returns the setup of u's control: a second service with the same server. Its ratio shows how far two
// processes of one program differ.
func controlOf(u setup) setup {
	u.name += ", control"
	return u
}

// enterSides returns the entrant for u. With -against, it adds those for the earlier server and the control.
func (s *suite) enterSides(u setup, enter func(setup) *entrant) *entrant {
	e := enter(u)
	if before, ok := s.earlier(u); ok {
		e.before, e.control = enter(before), enter(controlOf(u))
	}
	return e
}

// sides returns e, and the entrants with which a run with -against compares it.
func (e *entrant) sides() []*entrant {
	return slices.DeleteFunc([]*entrant{e, e.before, e.control}, func(side *entrant) bool { return side == nil })
}

// lookCloser adds turns if a median is worse by more than maxSlowdown. Among hundreds of figures, a few turns
// make some look slow by chance, and hide others in a wide spread. The first turns still count.
func (s *suite) lookCloser(e *entrant) {
	seemsSlower := func(m metric) bool { return m.isWorseBy(ratioOf(e, e.before, m).median, maxSlowdown) }
	if e.rounds < minTurns || !slices.ContainsFunc(judged, seemsSlower) {
		return
	}
	for _, side := range e.sides() {
		side.rounds *= closerLook
	}
	s.playRounds(e.sides()...)
}

// addChange compares an entrant's figures before and after the change. A clear slowdown fails the run.
func (s *suite) addChange(what string, e *entrant) {
	if !e.measured() || !e.before.measured() {
		return
	}
	t := s.table(changesTitle, "", "figure", s.against, "now", "ratio", "ratio to the control")
	for _, m := range append(slices.Clone(judged), p99Micros) {
		r := ratioOf(e, e.before, m)
		if math.IsNaN(r.median) {
			continue
		}
		t.add(s.section+": "+e.name+", "+what, string(m), short(e.before.median(m)), short(e.median(m)), r.String(),
			ratioOf(e, e.control, m).plain())
		if slices.Contains(judged, m) && r.losesBy(maxSlowdown) {
			s.fail(s.section+": "+e.name, what, fmt.Errorf("the figure %q is %s times that of %s", m, r.plain(), s.against))
		}
	}
}
