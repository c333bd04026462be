package operator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// roleText returns the display name of a role from the API.
func roleText(role string) string {
	switch role {
	case "":
		return "unknown"
	case "candidate":
		return "taking over"
	case "handing":
		return "handing off"
	case "fenced":
		return "stepping down"
	case "checking":
		return "resuming after a pause"
	}
	return printable(role)
}

// sourceText names the responding node, its role and the active node.
func sourceText(s *adminapi.Source) string {
	if s.Node == "" {
		return "single node, no peers configured"
	}
	text := s.Node + " is " + roleText(s.Role)
	if s.Active != s.Node && s.Active != "" {
		text += "; " + s.Active + " is active"
	}
	return printable(text)
}

// modesText returns a line break and the modes in force. A node reports none while its quorum starts or stops.
func modesText(s *adminapi.Status) string {
	if s.Journal.Mode == "" {
		return ""
	}

	text := "journal " + s.Journal.Mode
	if len(s.Peers) > 0 {
		text += ", replication " + s.Replication
	}
	if q := s.Quorum; q != nil && q.Voters > 0 {
		text += fmt.Sprintf(": %d of %d voters reachable, %d needed", q.Reachable, q.Voters, q.Needed)
	}
	return "\n" + printable(text)
}

// peerRows returns the table of nodes. It has their journals and versions only if one differs from the
// responding node's, which the overview shows.
func peerRows(s *adminapi.Status) [][]cell {
	mixed := slices.ContainsFunc(s.Peers, func(p adminapi.Peer) bool {
		return cmp.Or(p.Version, s.Version) != s.Version || cmp.Or(p.Journal, s.Journal.Mode) != s.Journal.Mode
	})
	rows := [][]cell{cells("NODE", "ROLE", "BEHIND", "STATE")}
	if mixed {
		rows[0] = append(rows[0], cells("JOURNAL", "VERSION")...)
	}

	for _, p := range s.Peers {
		row := cells(printable(cmp.Or(p.Address, "no address")), roleText(p.Role), "", printable(p.State))
		if p.Role == "active" {
			row[1].colour = green
		}
		if p.Lag != nil && p.LagTime != nil {
			row[2].text = lagText(*p.Lag, time.Duration(*p.LagTime))
		}
		row[3].colour = severityColours[p.Severity]
		if mixed {
			row = append(row, cells(printable(cmp.Or(p.Journal, "unknown")), printable(cmp.Or(p.Version, "unknown")))...)
		}
		rows = append(rows, row)
	}
	return rows
}

func lagText(changes uint64, age time.Duration) string {
	if changes == 0 {
		return "0"
	}
	return fmt.Sprintf("%s (%s)", cli.Count(changes, "change", "changes"), formatDuration(age))
}
