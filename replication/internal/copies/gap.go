package copies

import (
	"cmp"
	"slices"
	"time"
)

// Gap says what a copy may lack. A node that is active with an open gap is in doubt, until the copies of
// its peers have closed the gap. The JSON names are part of the peer protocol and of the manifest.
//
// For example, a and b follow c in generation 7, and all three lose power. a starts with the gap
// {Peers: b c, Missing: 7}, and b only removes itself from that. c has {Peers: a b, Have: 7}, because a
// standby may have taken over. Once a has merged c's journal, nothing is missing and no peer is left.
//
// The manifest records which standbys were in sync, because only their copies make up for a lost journal. A
// node that waits in doubt founds no quorum. It gives up the wait when it meets a node that has served on
// from a complete copy, because a wait would end the lease of every living holder.
type Gap struct {
	// Peers may have later locks, and have not been compared yet.
	Peers []string `json:"Peers,omitempty"`
	// Missing is the latest generation whose decisions the copy is known to lack, or 0.
	Missing uint64 `json:"Missing,omitempty"`
	// Reached is a place that the missing log is known to have reached, or zero. A copy that has left the
	// log before it comes from the other side of a partition.
	Reached Ancestor `json:"Reached,omitzero"`
	// Have is the generation up to which the copy lacks nothing.
	Have uint64 `json:"Have,omitempty"`
	// Lost reports whether locks are missing that no peer can have.
	Lost bool `json:"Lost,omitempty"`
	// Lease is the longest lease of the locks that Missing and Lost stand for, or 0 if that is unknown. Only
	// the node that has granted them knows it. It says nothing about the locks of Peers.
	// A release before 0.8 drops it, so a doubt that has passed through such a node lasts for max_lease.
	Lease time.Duration `json:"Lease,omitempty"`
}

// IsOpen reports whether the copy may lack anything.
func (g Gap) IsOpen() bool { return len(g.Peers) > 0 || g.Missing != 0 || g.Lost }

// isBounded reports whether Lease holds for every lock that the copy may lack.
func (g Gap) isBounded() bool { return g.Lease > 0 && len(g.Peers) == 0 }

// with returns the gap with further peers.
func (g Gap) with(peers ...string) Gap {
	g = g.without(func(addr string) bool { return slices.Contains(peers, addr) })
	g.Peers = append(g.Peers, peers...)
	return g
}

// without returns the gap without the peers that drop selects.
func (g Gap) without(drop func(addr string) bool) Gap {
	g.Peers = slices.DeleteFunc(slices.Clone(g.Peers), drop)
	return g
}

// lacking returns the gap of a copy that lacks the decisions of a generation.
func (g Gap) lacking(generation uint64) Gap {
	g.Missing = max(g.Missing, generation)
	g.Have = min(g.Have, g.Missing-1)
	g.Lease = 0
	return g
}

// losing returns the gap of a copy that has lost further locks, which no peer can have.
func (g Gap) losing() Gap {
	g.Lost = true
	g.Lease = 0
	return g
}

// leaseWith returns the Lease of two merged gaps. A side that knows none must lack only what the other one
// would have brought without its power loss. That is the case for a standby, which keeps no journal.
func (g Gap) leaseWith(other Gap) time.Duration {
	isKnown := func(side, rest Gap) bool {
		isOnlyBehind := !side.Lost && side.Reached.Generation == 0 && side.Missing <= rest.Missing
		return side.Lease > 0 || isOnlyBehind
	}
	if !isKnown(g, other) || !isKnown(other, g) {
		return 0
	}
	return max(g.Lease, other.Lease)
}

// Copy describes a node's copy of the locks. The JSON names are part of the peer protocol.
type Copy struct {
	Lineage Lineage `json:"Lineage,omitempty"`
	Gap     Gap     `json:"Gap,omitzero"`
	// Merges reports whether the node passes this copy's locks to the active node before it joins.
	Merges bool `json:"Merges,omitempty"`
	// RuledOut are the peers that were no standbys when this copy's node ended, so no start waits for them as its
	// successors. A release before 0.18 names none.
	RuledOut []string `json:"RuledOut,omitempty"`
}

// generation returns the last generation of a cluster that the copy has received, wholly or in part.
func (c Copy) generation() uint64 { return max(c.Lineage.lastInCluster(), c.Gap.Have) }

// has reports whether the copy reflects the decisions of a generation.
func (c Copy) has(generation uint64) bool {
	return generation <= c.Gap.Have || (generation > c.Gap.Missing && c.Lineage.includes(generation))
}

// servesDespite reports whether a node that serves on this copy goes on when it learns of another copy's
// gap. This copy must be older than that gap, and be complete or already have a loss that no peer can end.
func (c Copy) servesDespite(other Gap) bool {
	beganEmptySince := c.Lineage.beganEmpty() && c.Lineage[1:].beginsAfter(other.Missing)
	return !beganEmptySince && (!c.Gap.IsOpen() || c.Gap.Lost)
}

// fill returns another copy's gap without the generation that this one has.
func (c Copy) fill(g Gap) Gap {
	if c.has(g.Missing) {
		g.Lost = g.Lost || !c.Lineage.reaches(g.Reached)
		g.Missing, g.Reached = 0, Ancestor{}
	}
	return g
}

// gapWith returns what is still unknown once two copies are merged. The caller removes the other copy's
// node from the peers.
func (c Copy) gapWith(other Copy) Gap {
	own, theirs := other.fill(c.Gap), c.fill(other.Gap)
	merged := Gap{Missing: max(own.Missing, theirs.Missing), Have: max(own.Have, theirs.Have), Lost: own.Lost || theirs.Lost}
	merged.Reached = cmp.Or(own.Reached, theirs.Reached)
	merged.Lease = own.leaseWith(theirs)

	// The node that knows of the later generation knows better who may have gone on from there.
	switch cmp.Compare(max(own.Have, own.Missing), max(theirs.Have, theirs.Missing)) {
	case 1:
		merged.Peers = own.Peers
	case -1:
		merged.Peers = theirs.Peers
	default:
		merged.Peers = own.without(func(addr string) bool { return !slices.Contains(theirs.Peers, addr) }).Peers
	}
	return merged.with(c.unawareOf(other.Gap)...).with(other.unawareOf(c.Gap)...)
}

// unawareOf returns the peers of another copy's gap if this copy has bypassed the missing generation, and
// has gone on in a cluster. Its Have then hides that generation, so those peers must still be compared.
func (c Copy) unawareOf(other Gap) []string {
	if !c.Lineage.bypasses(other.Missing) || c.Lineage.Last().Single {
		return nil
	}
	return other.Peers
}
