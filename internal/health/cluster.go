package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// service reports why no locks are granted, or why too many are.
func (j *judge) service() {
	switch q := j.Quorum; {
	case q != nil && !q.Majority && !j.joined():
		problem := j.report(noMajority, "Because it is not in a quorum yet, this node grants no locks.", q.Error)
		problem.Advice = "Start all listed nodes, with the same peers and replication."
	case q != nil && !q.Majority:
		j.report(noMajority, "There is no majority, so this node grants no locks.", q.Error)
	case len(j.Peers) > 0 && j.Active == "":
		j.report(noActiveNode, "This node knows no active node, so it grants no locks.", j.self().Error)
	case len(j.Peers) == 0 && j.Role == "":
		problem := j.report(noActiveNode, "This node is still starting or has stopped, so it grants no locks.")
		problem.Advice = "Wait for it to load its locks, or read its log."
	}

	var active []string
	for _, p := range j.Peers {
		if p.Role == "active" && !isUnreachable(&p) {
			active = append(active, p.Address)
		}
	}
	if len(active) > 1 {
		j.report(severalActive, "Several nodes are active, so a key can have a holder on each.", strings.Join(active, ", "))
	}
}

// redundancy reports a cluster that serves, but with less protection than it is configured for.
func (j *judge) redundancy() {
	if j.Switching != "" {
		j.report(switchPending, "The mode of replication is still "+j.Replication+".", j.Switching)
	}

	q := j.Quorum
	if q == nil {
		inSync := func(p adminapi.Peer) bool { return p.Address != j.Active && p.Synced && !isUnreachable(&p) }
		if len(j.Peers) > 1 && j.Active != "" && !slices.ContainsFunc(j.Peers, inSync) {
			j.report(noStandby, "No standby is in sync, so locks can be lost if the active node crashes.")
		}
		return
	}

	if q.Majority && j.joined() && q.Reachable <= q.Needed {
		j.report(noSpareVoter, "The quorum has no voter to spare, so one more failure stops the service.")
	}
	if q.Majority && q.Error != "" {
		j.report(votersDiffer, "The voters are not the configured nodes.", q.Error)
	}
}

// joined reports whether the node has its quorum's log. Until then it knows no voters.
func (j *judge) joined() bool { return j.Quorum.Voters > 0 }

// self returns the zero value for a node without peers.
func (j *judge) self() adminapi.Peer {
	if i := slices.IndexFunc(j.Peers, func(p adminapi.Peer) bool { return p.This }); i >= 0 {
		return j.Peers[i]
	}
	return adminapi.Peer{}
}

func (j *judge) versions() {
	var lines []string
	differ := false
	for _, p := range j.Peers {
		if p.Version != "" {
			lines = append(lines, p.Address+" runs "+p.Version)
			differ = differ || p.Version != j.Version
		}
	}
	if differ {
		j.report(versionsDiffer, "The nodes run different versions.", lines...)
	}
}

// The most incidents that are still ordinary.
const (
	usualFailovers      = 2
	usualFailedHandoffs = 3
	usualExpiredLeases  = 10
)

func (j *judge) incidents() {
	r := &j.Recent
	if r.Conflicts > 0 {
		j.report(twoHolders, "Keys had two holders, because two nodes granted them.", count(r.Conflicts, "key")+" in the last 15 minutes")
	}
	if r.LostChanges > 0 {
		j.report(decisionsLost, fmt.Sprintf("The last failover lost at least %s, so a key may have been granted twice.", count(r.LostChanges, "change")))
	}
	if r.Failovers > usualFailovers {
		j.report(repeatedFailovers, "This node has had to take over again and again.", count(r.Failovers, "failover")+" in the last 30 minutes")
	}
	if r.FailedHandoffs > usualFailedHandoffs {
		j.report(handoffsFail, "Handoffs from this node keep failing.", count(r.FailedHandoffs, "handoff")+" in the last 30 minutes")
	}
	if r.ExpiredWaited > usualExpiredLeases {
		j.report(holdersDie, "Many leases expire while other clients wait.", count(r.ExpiredWaited, "lease")+" in the last 15 minutes")
	}
}
