package quorum

import (
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/config"
)

const mayLackLocks = " has lost data, and waits for max_lease or for 'caddylock recover' there"

// WhyNotFounded returns "" if all nodes are there and none belongs to a cluster. A majority is not
// enough, because two nodes that have lost their disks would start over without the locks.
func (r *Roster) WhyNotFounded() string {
	if len(r.Config.Peers) < config.MinQuorumPeers {
		return "peers lists fewer than three nodes"
	}
	var reasons []string
	if r.InDoubt {
		reasons = append(reasons, "this node"+mayLackLocks)
	}
	for _, p := range r.Listed() {
		switch {
		case !r.Present(p):
			reasons = append(reasons, p.Addr+" is unreachable")
		case p.Mode.QuorumFormed:
			return "this node has no log, and waits for the majority of " + p.Addr + " to add it; if that majority is gone for good, run 'caddylock recover' there"
		case !p.Mode.InQuorum:
			reasons = append(reasons, p.Addr+" does not run replication quorum")
		case !slices.Equal(p.Heartbeat.Peers, r.Config.Peers):
			reasons = append(reasons, p.Addr+" has another peers list")
		case p.InDoubt:
			reasons = append(reasons, p.Addr+mayLackLocks)
		}
	}
	if reasons == nil {
		return ""
	}
	return "the first start needs all nodes: " + strings.Join(reasons, ", ")
}

// OtherModeGoesOn reports whether a node runs another mode, and cannot switch to a quorum yet. A node
// that was restarted with replication quorum then serves better in that mode: as the standby of an
// active node, or because the next one needs its copy.
func (r *Roster) OtherModeGoesOn() bool {
	var active, unwilling bool
	for _, p := range r.Peers {
		if p.Mode.QuorumFormed {
			return false
		}
		if r.Present(p) && !p.Mode.InQuorum && slices.Contains(r.Config.Peers, p.Addr) {
			active, unwilling = active || p.ClaimsActive(), unwilling || !p.Mode.WantsQuorum
		}
	}
	return unwilling && (active || r.Log.State().Origin.Generation != 0)
}

// MustFound reports whether no founding has these nodes yet, and this one has the best copy.
func (r *Roster) MustFound() bool {
	own := r.OwnStatus()
	nodes := []uint64{own.Node}
	for _, p := range r.Listed() {
		nodes = append(nodes, p.Status.Node)
	}
	slices.Sort(nodes)
	sameNodes := func(founded []uint64) bool { return slices.Equal(slices.Sorted(slices.Values(founded)), nodes) }
	latest := own
	for _, p := range r.Listed() {
		theirs := p.Status.Origin
		if own.Origin.Before(theirs) || !theirs.Before(own.Origin) && r.Priority(p.Addr) < r.Priority(r.Config.Advertise) {
			return false
		}
		if p.Status.Cluster > latest.Cluster || p.Status.Cluster == latest.Cluster && p.Status.Founded != nil {
			latest = &p.Status
		}
	}
	return !sameNodes(latest.Founded) && len(slices.Compact(nodes)) == len(r.Config.Peers)
}
