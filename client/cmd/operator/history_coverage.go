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

// coverageLines says when the history begins, and what it lacks of the time since. A since of 0 means
// all time.
func coverageLines(c *adminapi.Coverage, since time.Duration) (lines []string) {
	asked := func(until time.Time) bool { return since == 0 || until.IsZero() || c.Now.Sub(until) < since }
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
