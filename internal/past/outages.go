package past

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/spans"
)

// minOutage exceeds the gap that a handoff leaves between two nodes' periods, also if their clocks differ.
const minOutage = time.Second

// Outages has the times in which no node granted locks, by the kind of evidence.
type Outages struct {
	// idle is when a running node saw no active one. stopped is when no node ran, and crashed is the same
	// after a history that breaks off.
	idle, stopped, crashed spans.Set
}

// OutagesOf takes each node's own coverage, by its address. complete says whether those are all nodes.
//
// Their copies only testify to what a process has seen. Every copy is cut, also after a planned stop, and that
// of a departed node never goes on. So a cut there is no sign of a crash.
func OutagesOf(nodes map[string]*adminapi.Coverage, complete bool) Outages {
	var witnesses []adminapi.Copied
	for name, c := range nodes {
		witnesses = append(witnesses, adminapi.Copied{Node: name, Coverage: *c})
		witnesses = append(witnesses, c.Copies...)
	}

	var anyIdle, served spans.Set
	idle := make(map[string]spans.Set)
	for _, w := range witnesses {
		idle[w.Node] = idle[w.Node].Plus(timeOf(&w.Coverage, w.Idle...)...)
		anyIdle = anyIdle.Plus(idle[w.Node]...)
	}
	for _, w := range witnesses {
		name, c := w.Node, &w.Coverage
		byActive := make(map[string][]adminapi.Period)
		for _, p := range c.Periods {
			byActive[p.Node] = append(byActive[p.Node], p)
		}
		for active, periods := range byActive {
			served = served.Plus(timeOf(c, periods...).Minus(idle[name]...).Minus(idle[active]...)...)
		}
	}

	o := Outages{idle: anyIdle.Minus(served...).Over(minOutage)}
	if !complete || len(served) == 0 {
		return o
	}

	known := spans.Of(spans.Span{From: served[0].From, Until: served[len(served)-1].Until})
	var broken spans.Set
	for _, c := range nodes {
		if len(c.Periods) == 0 {
			return o
		}
		// A node may have been active before its history begins.
		known = known.Within(spans.Between(c.Periods[0].From, c.Now))
		broken = broken.Plus(afterCuts(c)...)
	}
	for _, s := range known.Minus(served...).Over(minOutage).Minus(o.idle...) {
		if len(broken.Within(s)) > 0 {
			o.crashed = append(o.crashed, s)
		} else {
			o.stopped = append(o.stopped, s)
		}
	}
	return o
}

// AddTo lists the outages that a running node has seen, if they overlap the time from since to until. Either
// may be zero. h has the coverage of enough nodes to rule out that another one served.
func (o Outages) AddTo(h *adminapi.History, since, until time.Time) {
	if h.KnownSince.IsZero() {
		return
	}
	timeOfGap := func(g adminapi.Gap) spans.Span {
		return spans.Between(cmp.Or(g.From, h.KnownSince), cmp.Or(g.Until, h.Now))
	}

	// The first election is no outage. Neither is the time of an active node whose records are missing,
	// because the idle node may only have been cut off from it.
	certain := o.idle.Within(spans.Between(h.KnownSince, h.Now))
	for _, gap := range h.Unknown {
		if gap.Reason != adminapi.GapDown {
			certain = certain.Minus(timeOfGap(gap))
		}
	}

	var listed []spans.Span
	for _, s := range certain.Over(minOutage) {
		from, end := s.Times()
		if !end.Before(since) && !from.After(cmp.Or(until, h.Now)) {
			h.Outages = append(h.Outages, adminapi.Stretch{From: from, Until: end})
			listed = append(listed, s)
		}
	}
	for i, gap := range h.Unknown {
		whole := spans.Of(timeOfGap(gap))
		h.Unknown[i].InOutage = len(whole.Within(listed...)) > 0 && whole.Minus(listed...).Length() < minOutage
	}
}

// MarkDropped gives its cause to a wait that an outage has ended on a node of release 0.19 or earlier. Such a
// node records that the client left when the outage began, and makes that record only after the outage.
func (o Outages) MarkDropped(r *adminapi.Record) {
	if r.Outcome != "cancelled" || r.By != "" {
		return
	}
	away := spans.Between(r.Until, time.Unix(0, int64(r.ID))) //nolint:gosec // it is a time
	if idle := o.idle.Within(away); len(idle) > 0 && idle[0].From-away.From <= Resolution && idle[0].Length() >= minOutage {
		r.Cause = adminapi.PartOutage
	}
}

// timeOf returns the time of some of a node's periods.
func timeOf(c *adminapi.Coverage, periods ...adminapi.Period) spans.Set {
	var all []spans.Span
	for _, p := range periods {
		if p.Until.IsZero() {
			p.Until = c.Now
		}
		all = append(all, spans.Between(p.From, p.Until))
	}
	return spans.Of(all...)
}

// afterCuts returns the times from each break in a node's history until it goes on.
func afterCuts(c *adminapi.Coverage) (lost []spans.Span) {
	periods := slices.Concat(c.Periods, c.Idle)
	for _, cut := range periods {
		if !cut.Cut {
			continue
		}
		resumed := c.Now
		for _, p := range periods {
			if p.From.After(cut.Until) && p.From.Before(resumed) {
				resumed = p.From
			}
		}
		lost = append(lost, spans.Between(cut.Until, resumed))
	}
	return lost
}
