package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// The status page uses the same terms as this file. See statuspage/page/health.js.

// clusterAlert returns the headline for a cluster that has no majority, no active node or
// unreachable nodes. Otherwise it returns "".
func clusterAlert(s *adminapi.Status) string {
	unreachable, standbysInSync := 0, 0
	for _, p := range s.Peers {
		switch {
		case isUnreachable(&p):
			unreachable++
		case p.Synced && p.Address != s.Active:
			standbysInSync++
		}
	}
	var alerts []string
	switch q := s.Quorum; {
	case q != nil && !q.Majority && !hasJoined(q):
		alerts = append(alerts, "not in a quorum yet, so this node grants no locks")
	case q != nil && !q.Majority:
		alerts = append(alerts, "no majority, so this node grants no locks")
	case len(s.Peers) > 0 && s.Active == "":
		alerts = append(alerts, "no active node")
	}
	if unreachable > 0 {
		verb := "are"
		if unreachable == 1 {
			verb = "is"
		}
		alerts = append(alerts, fmt.Sprintf("%d of %d nodes %s unreachable", unreachable, len(s.Peers), verb))
		switch q := s.Quorum; {
		case q != nil && hasJoined(q) && q.Majority && q.Reachable <= q.Needed:
			alerts = append(alerts, "one more failure stops the service")
		case q == nil && s.Active != "" && standbysInSync == 0:
			alerts = append(alerts, "locks can be lost if the active node crashes")
		}
	}
	return strings.Join(alerts, "; ")
}

// isUnreachable reports whether a peer has no link, or has gone silent on a link that is still open.
func isUnreachable(p *adminapi.Peer) bool { return !p.This && (!p.Linked || p.Role == "") }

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

func peerRows(s *adminapi.Status) [][]cell {
	rows := [][]cell{cells("NODE", "ROLE", "BEHIND", "STATE")}
	for _, p := range s.Peers {
		row := cells(printable(p.Address), roleText(p.Role), "", "")
		if p.Role == "active" {
			row[1].colour = green
		}
		if p.Lag != nil && p.LagTime != nil {
			row[2].text = lagText(*p.Lag, time.Duration(*p.LagTime))
		}
		if row[3] = peerState(&p); s.Quorum != nil {
			row[3] = quorumPeerState(s, &p)
		} else if p.Role == "active" && !isUnreachable(&p) && grantsNothing(s, &p) {
			row[3] = cell{text: "grants nothing", colour: red}
		}
		rows = append(rows, row)
	}
	return rows
}

// grantsNothing reports whether the active node p is known to withhold all grants. A standby in sync has
// the doubt of the active node.
func grantsNothing(s *adminapi.Status, p *adminapi.Peer) bool {
	waits := s.Doubt != nil && s.Doubt.Wait > 0
	if p.This {
		return waits || s.Journal.Stalled
	}
	return waits && slices.ContainsFunc(s.Peers, func(own adminapi.Peer) bool { return own.This && own.Synced })
}

// quorumPeerState is like peerState for a node of a quorum. It leaves out what the responding node
// cannot know.
func quorumPeerState(s *adminapi.Status, p *adminapi.Peer) cell {
	state, known := peerState(p), p.This || hasJoined(s.Quorum)
	switch {
	case isUnreachable(p) || p.Role == "active":
	case s.Active == "" || p.This && !s.Quorum.Majority:
		state = cell{text: "waiting for the quorum", colour: yellow}
	case !known:
		state = cell{text: "reachable", colour: plain}
	}
	if known && !p.Voter {
		return cell{text: state.text + ", not a voter yet", colour: cmp.Or(state.colour, yellow)}
	}
	return state
}

func peerState(p *adminapi.Peer) cell {
	switch {
	case isUnreachable(p):
		return cell{text: "unreachable", colour: red}
	case p.Role == "active":
		return cell{text: "serving clients", colour: plain}
	case p.CopyWithheld:
		return cell{text: "no copy, needs an upgrade", colour: red}
	case p.Synced && p.HeldOff > 0:
		return cell{text: "in sync, no failback for " + formatDuration(p.HeldOff), colour: plain}
	case p.Synced:
		return cell{text: "in sync", colour: plain}
	default:
		return cell{text: "catching up", colour: yellow}
	}
}

// peerWarnings lists the peers' errors. They are printed outside the table, which would shorten them.
func (s *screen) peerWarnings(peers []adminapi.Peer) string {
	var text strings.Builder
	for _, p := range peers {
		if p.BlocksShared {
			text.WriteString(s.warn("shared locks are refused until " + p.Address + " is upgraded or stopped"))
		}
		switch {
		case p.Error == "":
		case isUnreachable(&p):
			text.WriteString(s.warn(p.Address + " is unreachable (" + p.Error + ")"))
		default:
			text.WriteString(s.warn(p.Address + ": " + p.Error))
		}
	}
	return text.String()
}

func lagText(changes uint64, age time.Duration) string {
	if changes == 0 {
		return "0"
	}
	return fmt.Sprintf("%s (%s)", cli.Count(changes, "change", "changes"), formatDuration(age))
}
