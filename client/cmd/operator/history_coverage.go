package operator

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// maxGapLines is how many unknown times are named, and how many outages. Every restart of a single node can leave one.
const maxGapLines = 10

// answersForCluster reports whether the server's release asks its peers, and can fold repeats.
func answersForCluster(c *adminapi.Coverage) bool { return c.Unknown != nil }

// coverageLines says when the history begins, and what it lacks of the time since. A since of 0 means
// all time.
func coverageLines(c *adminapi.Coverage, since time.Duration) (lines []string) {
	asked := func(until time.Time) bool { return since == 0 || until.IsZero() || c.Now.Sub(until) < since }
	if !answersForCluster(c) {
		return singleNodeLines(c, asked)
	}

	missesStart := func(g adminapi.Gap) bool { return !g.From.IsZero() && g.From.Before(c.KnownSince) }
	switch {
	case c.KnownSince.IsZero():
		lines = append(lines, "no node that answers has been active, so there is no history")
	case len(c.Unanswered) > 0 && slices.ContainsFunc(c.Unknown, missesStart):
		lines = append(lines, "the history of the nodes that answer begins at "+localTime(c.KnownSince))
	default:
		lines = append(lines, "the history begins at "+localTime(c.KnownSince))
	}

	gaps := slices.DeleteFunc(slices.Clone(c.Unknown), func(g adminapi.Gap) bool { return g.From.IsZero() || g.InOutage || !asked(g.Until) })
	if older := len(gaps) - maxGapLines; older > 0 {
		lines = append(lines, "unknown at "+cli.Count(older, "time", "times")+" up to "+localTime(gaps[older-1].Until))
		gaps = gaps[older:]
	}
	for _, gap := range gaps {
		span := "since " + localTime(gap.From)
		if gap.Until.Unix() == gap.From.Unix() {
			span = "for a moment at " + localTime(gap.From)
		} else if !gap.Until.IsZero() {
			span = "from " + localTime(gap.From) + " to " + localTime(gap.Until)
		}
		lines = append(lines, "unknown "+span+": "+printable(gap.Text))
	}

	for _, peer := range c.Unanswered {
		if !slices.ContainsFunc(gaps, func(g adminapi.Gap) bool { return g.Node == peer.Node }) {
			lines = append(lines, "records may be missing: "+printable(peer.Text))
		}
	}
	return lines
}

// outageLines says when no node could grant locks. A job that failed then has left no record.
func outageLines(past *adminapi.History) (lines []string) {
	outages := past.Outages
	if older := len(outages) - maxGapLines; older > 0 {
		lines = append(lines, cli.Count(older, "outage", "outages")+" up to "+localTime(outages[older-1].Until))
		outages = outages[older:]
	}
	for _, o := range outages {
		until := localTime(o.Until)
		if o.Until.Equal(past.Now) {
			until = "now"
		}
		lines = append(lines, fmt.Sprintf("outage of %s: no node could grant locks from %s to %s",
			formatDuration(o.Until.Sub(o.From)), localTime(o.From), until))
	}
	return lines
}

// singleNodeLines is for a server that knows only what it has decided since its start. It says whom to
// ask about the other times.
func singleNodeLines(c *adminapi.Coverage, asked func(until time.Time) bool) []string {
	first := "this node's history begins at " + localTime(c.KnownSince)
	if c.KnownSince.IsZero() {
		first = "this node has not been active since its start at " + localTime(c.Started)
	}
	switch {
	case c.KnownSince.IsZero(), !asked(c.KnownSince):
	case c.AskBefore != "":
		first += "; ask " + printable(c.AskBefore) + " about the time before"
	default:
		first += "; for the time before, see the log, or ask the other nodes if there are any"
	}
	lines := []string{first}
	for _, p := range c.Periods {
		switch {
		case p.This, p.From.Before(c.KnownSince) && p.Node == c.AskBefore, !asked(p.Until):
		case p.Until.IsZero():
			lines = append(lines, fmt.Sprintf("ask %s about the time since %s", printable(p.Node), localTime(p.From)))
		default:
			lines = append(lines, fmt.Sprintf("ask %s about %s to %s, or see its log if it has restarted since", printable(p.Node), localTime(p.From), localTime(p.Until)))
		}
	}
	if asked(c.Started) && (c.AskBefore != "" || c.KnownSince.IsZero()) {
		lines = append(lines, "this node started or restarted at "+localTime(c.Started)+"; for what it decided before, see its log")
	}
	return lines
}
