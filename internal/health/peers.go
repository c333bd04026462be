package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// usualLag is how far a standby may be behind under load.
const usualLag = adminapi.Seconds(5 * time.Second)

const (
	stateCatchingUp    = "catching up"
	stateGrantsNothing = "grants nothing"
)

// isUnreachable reports whether a peer has no link, or has gone silent on a link that is still open.
func isUnreachable(p *adminapi.Peer) bool { return !p.This && (!p.Linked || p.Role == "") }

func (j *judge) peers() {
	for i := range j.Peers {
		p := &j.Peers[i]
		p.State, p.Severity = j.stateOf(p)
		j.peerFault(p)
		j.peerCopy(p)

		if p.Synced && p.HeldOff > 0 && p.Address != j.Active {
			p.State += ", no failback for " + adminapi.DurationText(p.HeldOff)
		}
		if j.Quorum != nil && (p.This || j.joined()) && !p.Voter {
			p.State += ", not a voter yet"
			p.Severity = cmp.Or(p.Severity, adminapi.Warning)
		}
	}
	j.differences()
	for i := range j.found[nodesDiffer] {
		if p := &j.found[nodesDiffer][i]; strings.Contains(p.Detail, "access rules") {
			p.Advice += " There is no failback to a node with other access rules."
		}
	}
}

// differences names the nodes whose configuration stands out. That is this node if several peers differ
// from it, and none that it reaches agrees.
func (j *judge) differences() {
	var differing []*adminapi.Peer
	hasAlly := false
	for i := range j.Peers {
		switch p := &j.Peers[i]; {
		case p.Differences != "":
			differing = append(differing, p)
		case !p.This && !isUnreachable(p):
			hasAlly = true
		}
	}
	detail := func(p *adminapi.Peer) string { return strings.TrimSuffix(p.Differences, "; configure all nodes alike") }

	if hasAlly || len(differing) < 2 {
		for _, p := range differing {
			j.reportOf(p, nodesDiffer, "is configured differently from this node.", detail(p))
		}
		return
	}

	var details []string
	for _, p := range differing {
		details = append(details, p.Address+": "+detail(p))
	}
	j.report(nodesDiffer, j.Node+" is configured differently from all other nodes.", details...).Node = j.Node
}

// stateOf says in a few words what a node does. It leaves out what the responding node cannot know.
func (j *judge) stateOf(p *adminapi.Peer) (string, adminapi.Severity) {
	switch q := j.Quorum; {
	case isUnreachable(p):
		return "unreachable", adminapi.Critical
	case p.ShutsOutClients:
		return "clients cannot connect", adminapi.Critical
	case p.Role == "active" && j.grantsNothing(p), p.This && p.Address == j.Active && j.isBlocked():
		return stateGrantsNothing, adminapi.Critical
	case p.Role == "active":
		return "serving clients", ""
	case p.Stalled:
		return "waiting for its disk", adminapi.Critical
	case q != nil && (j.Active == "" || p.This && !q.Majority):
		return "waiting for the quorum", adminapi.Warning
	case q != nil && !p.This && !j.joined():
		return "reachable", ""
	case p.OtherMode:
		return "waiting for the switch of modes", adminapi.Warning
	case p.Synced:
		return "in sync", ""
	case j.Active == "", p.This && !j.reachesActive():
		return "waiting for its peers", adminapi.Warning
	}
	return stateCatchingUp, adminapi.Warning
}

// grantsNothing reports whether the active node p is known to withhold all grants. A standby in sync has
// the doubt of the active node.
func (j *judge) grantsNothing(p *adminapi.Peer) bool {
	waits := j.Quorum == nil && j.Doubt != nil && j.Doubt.Wait > 0
	if p.This {
		return waits || j.Journal.Stalled || j.isBlocked()
	}
	return p.Stalled || waits && j.self().Synced
}

func (j *judge) reachesActive() bool {
	return !slices.ContainsFunc(j.Peers, func(p adminapi.Peer) bool { return p.Address == j.Active && isUnreachable(&p) })
}

// reportOf reports a problem whose summary begins with the address of p.
func (j *judge) reportOf(p *adminapi.Peer, kind *Kind, rest string, details ...string) {
	j.report(kind, p.Address+" "+rest, details...).Node = p.Address
}

// peerFault reports what is wrong with a node itself.
func (j *judge) peerFault(p *adminapi.Peer) {
	trouble := strings.TrimSuffix(strings.TrimSuffix(p.Error, p.Differences), "; ")
	switch {
	case isUnreachable(p):
		j.reportOf(p, peerUnreachable, "is unreachable.", trouble)
	case p.This && (j.Journal.Stalled || j.Active == ""): // The problem of the disk or the service says it.
	case p.Stalled:
		j.reportOf(p, diskStalled, "takes no part in grants, because its disk hangs or fails.")
	case p.ShutsOutClients && p.Role == "active":
		j.reportOf(p, clientsShutOut, "is active, but clients cannot connect to it.")
	case p.ShutsOutClients:
		j.reportOf(p, peerTrouble, "could not serve after a failover, because clients cannot connect to it.")
	case trouble != "":
		j.reportOf(p, peerTrouble, "needs attention.", trouble)
	}
}

// peerCopy reports a standby whose copy is old or incomplete.
func (j *judge) peerCopy(p *adminapi.Peer) {
	lag := *cmp.Or(p.LagTime, new(adminapi.Seconds))
	switch {
	case isUnreachable(p), p.Stalled:
	case lag > usualLag:
		j.reportOf(p, standbyBehind, "does not keep up with the active node.", adminapi.DurationText(lag)+" behind")
		p.Severity = cmp.Or(p.Severity, adminapi.Warning)
	case p.Voter && lag > 0: // A majority does not wait for its slowest voter.
	case p.State == stateCatchingUp:
		j.reportOf(p, catchingUp, "is catching up, and cannot take over yet.")
	}
}
