package copies

import (
	"slices"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Offer is the copy that one node brings to the founding of a quorum.
type Offer struct {
	Origin oplog.Position
	Descent
}

// Found raises a doubt if a quorum's founder lacks locks. offers has the copies of all nodes. The founder's
// is the first and the most recent, so no other node has the rest of it. served reports whether the founder
// knows of an earlier generation, and hadDoubt whether it was in doubt while it waited for the founding.
func (s *Standing) Found(offers []Offer, served, hadDoubt bool) {
	knowsLostGeneration := func(witness Offer) bool {
		return !slices.ContainsFunc(offers, func(o Offer) bool {
			return o.Origin.Generation >= witness.Missing && !o.Lineage.bypasses(witness.Missing)
		})
	}
	reported := hadDoubt
	if s.Doubt != nil {
		reported = s.Gap.Missing != 0 // A doubt about absent peers does not count, because the founding ends it.
	}
	s.Gap.Lease = 0 // The doubt also stands for what the founding lacks.

	switch own := offers[0].Origin; {
	case own.SyncedShards > 0:
		s.Lose(s.NewDoubt("this node founded the quorum before it had a complete copy of the locks"))
	case served && own.Generation == 0 && !hadDoubt:
		s.Lose(s.NewDoubt("the nodes have served before, but none had any locks to found the quorum with"))
	case slices.ContainsFunc(offers, knowsLostGeneration) && !reported:
		s.Lose(s.NewDoubt("this node founded the quorum with an older copy, because no node had the latest locks"))
	}
}

// JoinQuorum closes a gap that only lacked peers, because a founding compares all nodes.
func (s *Standing) JoinQuorum() {
	s.Gap.Lease = 0 // A founding does not merge the gaps, so another node may have lost longer leases.
	if s.Doubt == nil || (s.Gap.Missing == 0 && !s.Gap.Lost) {
		s.setGap(Gap{}, nil)
	}
}

// StoreQuorumLog ends the wait of a node that has received the log of a quorum. A loss that no peer can make
// up for, such as a single node's, stays reported.
func (s *Standing) StoreQuorumLog() {
	switch {
	case !s.Doubt.Waits():
	case s.Gap.Lost:
		s.adopt(s.Doubt.WithoutWait(), s.Gap)
	default:
		s.adopt(nil, Gap{})
	}
}

// LeaveQuorum opens a gap if the node leaves with an older copy than it knows of. After a restart, only the
// quorum's log knows that. served reports whether that log has any generation.
func (v *View) LeaveQuorum(own Offer, served bool) {
	v.needsWitness = false
	missing := own.Missing
	if served {
		missing = max(missing, 1)
	}
	if missing > own.Origin.Generation && !v.Gap.IsOpen() {
		v.setGap(Gap{Peers: v.Listed, Missing: missing}, nil)
	}
}
