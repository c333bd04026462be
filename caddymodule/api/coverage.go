package api

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// minGap is the shortest time between two periods that counts as unknown without further evidence. A
// handoff leaves a shorter one, and so do clocks that differ.
const minGap = time.Second

// openEnd stands for the end of a period that goes on.
var openEnd = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// timeline finds out which times the nodes that have answered know together.
type timeline struct {
	// known are the periods in which those nodes were active, and seen those in which they saw another
	// node active. Each has a Node and an Until.
	known, seen []adminapi.Period
	// idle are the times in which they ran and knew no active node.
	idle       []adminapi.Period
	knownSince time.Time
	answered   []string
	unanswered []adminapi.Gap
	// askedAll reports whether the responding node has asked all its peers.
	askedAll bool
	// copies tell of the nodes that have not answered, and of earlier processes of those that have.
	copies []adminapi.Copied
}

// add includes the response of one node.
func (t *timeline) add(node string, c *adminapi.Coverage) {
	t.answered = append(t.answered, node)
	t.addPeriods(node, c)
	t.copies = append(t.copies, c.Copies...)
	for i := range c.Copies {
		t.addPeriods(c.Copies[i].Node, &c.Copies[i].Coverage)
	}
}

func (t *timeline) addPeriods(node string, c *adminapi.Coverage) {
	if t.knownSince.IsZero() || !c.KnownSince.IsZero() && c.KnownSince.Before(t.knownSince) {
		t.knownSince = c.KnownSince
	}

	for _, p := range c.Idle {
		p.Node = node
		t.idle = append(t.idle, p)
	}
	for _, p := range c.Periods {
		if p.Until.IsZero() {
			p.Until = openEnd
		}
		if p.This {
			p.Node = node
			t.known = append(t.known, p)
		} else {
			t.seen = append(t.seen, p)
		}
	}
}

// complete extends the responding node's coverage to all nodes.
func (t *timeline) complete(c *adminapi.Coverage) {
	c.KnownSince = t.knownSince

	c.Unknown = t.gaps()
	for i := range c.Unknown {
		gap := &c.Unknown[i]
		gap.Text = describeGap(gap, " was active and")
		if gap.Reason == adminapi.GapNotAsked && t.askedAll {
			gap.Text = gap.Node + " was active and has left the cluster"
		}
		if gap.Until.Equal(openEnd) {
			gap.Until = time.Time{}
		}
	}

	for _, gap := range t.unanswered {
		gap.Text = describeGap(&gap, "")
		c.Unanswered = append(c.Unanswered, gap)
	}
}

// gaps returns the times outside all known periods, oldest first.
func (t *timeline) gaps() (gaps []adminapi.Gap) {
	byStart := func(a, b adminapi.Period) int { return a.From.Compare(b.From) }
	slices.SortStableFunc(t.known, byStart)
	for _, idle := range t.idle {
		t.seen = withoutIdle(t.seen, idle)
	}
	slices.SortStableFunc(t.seen, byStart)

	next := adminapi.Gap{Reason: adminapi.GapBefore}
	for _, p := range t.known {
		next.Until = p.From
		gaps = t.appendParts(gaps, next)

		switch {
		case p.Until.Before(next.From):
		case p.Cut:
			next = adminapi.Gap{From: p.Until, Node: p.Node, Reason: adminapi.GapLost}
		default:
			next = adminapi.Gap{From: p.Until, Reason: adminapi.GapDown}
		}
	}
	next.Until = openEnd
	return t.appendParts(gaps, next)
}

// withoutIdle cuts a node's idle time out of the periods in which others saw it active. A node that waits in
// doubt has the active role, but it decides nothing, so none of its records are missing.
func withoutIdle(seen []adminapi.Period, idle adminapi.Period) (rest []adminapi.Period) {
	end := cmp.Or(idle.Until, openEnd)
	for _, p := range seen {
		if p.Node != idle.Node || !p.From.Before(end) || !p.Until.After(idle.From) {
			rest = append(rest, p)
			continue
		}
		if p.From.Before(idle.From) {
			rest = append(rest, adminapi.Period{From: p.From, Until: idle.From, Node: p.Node})
		}
		if p.Until.After(end) {
			rest = append(rest, adminapi.Period{From: end, Until: p.Until, Node: p.Node})
		}
	}
	return rest
}

// appendParts appends a gap, divided by the nodes that were seen active during it.
func (t *timeline) appendParts(gaps []adminapi.Gap, rest adminapi.Gap) []adminapi.Gap {
	for _, p := range t.seen {
		part := adminapi.Gap{From: later(p.From, rest.From), Until: earlier(p.Until, rest.Until), Node: p.Node}
		part.Reason = t.reasonFor(&part)
		length := part.Until.Sub(part.From)
		if length <= 0 || length < minGap && part.Reason == adminapi.GapLost {
			continue
		}

		before := rest
		before.Until = part.From
		gaps = appendGap(t.appendUnseen(gaps, before), part)
		rest = adminapi.Gap{From: part.Until, Until: rest.Until, Reason: adminapi.GapDown}
	}
	return t.appendUnseen(gaps, rest)
}

// appendUnseen appends a gap in which no node was seen active. A crashed node is down only until it runs
// again, even if it then waits in doubt.
func (t *timeline) appendUnseen(gaps []adminapi.Gap, gap adminapi.Gap) []adminapi.Gap {
	running := adminapi.Gap{From: gap.Until, Until: gap.Until, Reason: adminapi.GapDown}
	for _, p := range t.idle {
		if gap.Reason == adminapi.GapLost && p.Node == gap.Node && p.From.After(gap.From) {
			running.From = earlier(running.From, p.From)
		}
	}
	gap.Until = running.From
	return appendGap(appendGap(gaps, gap), running)
}

// appendGap extends the last gap if the new one continues it, because several nodes see the same period.
func appendGap(gaps []adminapi.Gap, gap adminapi.Gap) []adminapi.Gap {
	length := gap.Until.Sub(gap.From)
	if length <= 0 || length < minGap && gap.Reason == adminapi.GapDown {
		return gaps
	}

	if len(gaps) > 0 {
		last := &gaps[len(gaps)-1]
		if last.Node == gap.Node && last.Reason == gap.Reason && last.Until.Equal(gap.From) {
			last.Until = gap.Until
			return gaps
		}
	}
	return append(gaps, gap)
}

// reasonFor says why a time is unknown in which a node was seen active.
func (t *timeline) reasonFor(part *adminapi.Gap) string {
	node := part.Node
	// A later copy says as much as an answer: the node itself knows nothing of that time.
	isLater := func(c adminapi.Copied) bool { return c.Node == node && c.Now.After(part.Until) }
	if slices.Contains(t.answered, node) || slices.ContainsFunc(t.copies, isLater) {
		return adminapi.GapLost
	}
	for _, gap := range t.unanswered {
		if gap.Node == node {
			return gap.Reason
		}
	}
	return adminapi.GapNotAsked
}

// describeGap returns the reason as a clause. role follows the name of a node that has not answered.
func describeGap(gap *adminapi.Gap, role string) string {
	switch gap.Reason {
	case adminapi.GapBefore:
		return "the history begins later"
	case adminapi.GapUnreachable:
		return gap.Node + role + " does not answer"
	case adminapi.GapTooOld:
		return gap.Node + role + " runs an earlier release, which cannot answer this question"
	case adminapi.GapNotAsked:
		return gap.Node + role + " was not asked"
	case adminapi.GapLost:
		return cmp.Or(gap.Node, "the node") + " was down or has lost its records, so see its log"
	}
	return "no node is known to have been active"
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
