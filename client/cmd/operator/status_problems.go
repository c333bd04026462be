package operator

import (
	"fmt"
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
)

var severityColours = map[adminapi.Severity]colour{adminapi.Critical: red, adminapi.Warning: yellow}

// checkHealth returns the error for --check, or nil if the cluster is healthy.
func checkHealth(s *adminapi.Status) error {
	faults := printable(strings.Join(health.Faults(s), ", "))
	switch {
	case !health.Serves(s):
		return cli.ExitErrorf(cli.ExitUnavailable, "no locks are granted, as far as this node knows: %s", faults)
	case faults != "":
		return cli.ExitErrorf(cli.ExitNo, "locks are granted, but the cluster needs attention: %s", faults)
	}
	return nil
}

// problems returns a heading for each problem, with its details and advice below. The lines are wrapped
// and never shortened. Consecutive problems with the same advice share it.
func (s *screen) problems(all []adminapi.Problem) string {
	var text strings.Builder
	for i, p := range all {
		label := string(p.Severity)
		if p.Job {
			label = "job " + label
		}
		heading := printable(fmt.Sprintf("%s: %s [%s]", label, p.Summary, p.Code))
		for line := range strings.SplitSeq(s.wrap(heading), "\n") {
			text.WriteString(s.paint(severityColours[p.Severity], line) + "\n")
		}

		text.WriteString(s.indent(p.Detail))
		if p.More > 0 {
			text.WriteString(s.indent(fmt.Sprintf("and %d more of this kind; see --json", p.More)))
		}
		if i+1 == len(all) || all[i+1].Advice != p.Advice {
			text.WriteString(s.indent(strings.ReplaceAll(p.Advice, "'caddylock ", "'"+s.program+" ")))
		}
	}

	if len(all) > 0 {
		text.WriteString("\n")
	}
	return text.String()
}

// indent escapes, wraps and indents lines. It returns "" for none.
func (s *screen) indent(lines string) string {
	const margin = "  "
	if lines == "" {
		return ""
	}
	narrow := screen{width: max(0, s.width-len(margin))}
	return margin + strings.ReplaceAll(narrow.wrap(printableLines(lines)), "\n", "\n"+margin) + "\n"
}

// nextExpiries returns a line for the first certificate, CA and access token that will expire.
func nextExpiries(all []adminapi.Expiry) string {
	var text strings.Builder
	shown := make(map[string]bool)
	for _, e := range all {
		if e.Left > 0 && !shown[e.Kind] {
			shown[e.Kind] = true
			fmt.Fprintf(&text, "%s expires in %s\n", printable(e.Subject()), formatDuration(e.Left))
		}
	}
	return text.String()
}
