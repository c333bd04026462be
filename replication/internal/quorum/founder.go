package quorum

import (
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/config"
)

const mayLackLocks = " has lost data, and waits for max_lease or for 'caddylock recover' there"

// whyNotFounded returns "" if all nodes are there and none belongs to a cluster. A majority is not
// enough, because two nodes that have lost their disks would start over without the locks.
func (e *Engine) whyNotFounded() string {
	if len(e.config.Peers) < config.MinQuorumPeers {
		return "peers lists fewer than three nodes"
	}
	var reasons []string
	if e.inDoubt {
		reasons = append(reasons, "this node"+mayLackLocks)
	}
	for _, p := range e.listed() {
		switch {
		case !e.present(p):
			reasons = append(reasons, p.addr+" is unreachable")
		case p.mode.QuorumFormed:
			return "this node has no log, and waits for the majority of " + p.addr + " to add it; if that majority is gone for good, run 'caddylock recover' there"
		case !p.mode.InQuorum:
			reasons = append(reasons, p.addr+" does not run replication quorum")
		case !slices.Equal(p.heartbeat.Peers, e.config.Peers):
			reasons = append(reasons, p.addr+" has another peers list")
		case p.inDoubt:
			reasons = append(reasons, p.addr+mayLackLocks)
		}
	}
	if reasons == nil {
		return ""
	}
	return "the first start needs all nodes: " + strings.Join(reasons, ", ")
}

// otherModeGoesOn reports whether a node runs another mode, and cannot switch to a quorum yet. A node
// that was restarted with replication quorum then serves better in that mode: as the standby of an
// active node, or because the next one needs its copy.
func (e *Engine) otherModeGoesOn() bool {
	var active, unwilling bool
	for _, p := range e.peers {
		if p.mode.QuorumFormed {
			return false
		}
		if e.present(p) && !p.mode.InQuorum && slices.Contains(e.config.Peers, p.addr) {
			active, unwilling = active || p.claimsActive(), unwilling || !p.mode.WantsQuorum
		}
	}
	return unwilling && (active || e.raftLog.State().Origin.Generation != 0)
}

// mustFound reports whether no founding has these nodes yet, and this one has the best copy.
func (e *Engine) mustFound() bool {
	own := e.ownStatus()
	nodes := []uint64{own.Node}
	for _, p := range e.listed() {
		nodes = append(nodes, p.status.Node)
	}
	slices.Sort(nodes)
	sameNodes := func(founded []uint64) bool { return slices.Equal(slices.Sorted(slices.Values(founded)), nodes) }
	latest := own
	for _, p := range e.listed() {
		theirs := p.status.Origin
		if own.Origin.Before(theirs) || !theirs.Before(own.Origin) && e.priority(p.addr) < e.priority(e.config.Advertise) {
			return false
		}
		if p.status.Cluster > latest.Cluster || p.status.Cluster == latest.Cluster && p.status.Founded != nil {
			latest = &p.status
		}
	}
	return !sameNodes(latest.Founded) && len(slices.Compact(nodes)) == len(e.config.Peers)
}
