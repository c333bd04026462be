package copies

import (
	"slices"
	"time"
)

// Files is what a starting node has concluded from its files.
type Files struct {
	// Complete describes the last locks of which the files lack nothing.
	Complete Lineage
	// Generation is the last one in which the node decided or followed.
	Generation uint64
	// Peers may have later locks. It is empty for a new node, and for the last one to stop if it returns
	// within [LongestWait].
	Peers []string
	// StoppedLast reports whether the node was active until its planned stop, and no peer could take over.
	StoppedLast bool
	// Behind reports whether other nodes have gone on from the files, and GivenUp whether the node has
	// removed its locks for that reason.
	Behind, GivenUp bool
	// HadStandby reports whether a standby may have taken over from the locks of the files, even if there are none.
	// Away are the peers that were down when the node was last active, and so were no standbys.
	HadStandby bool
	Away       []string

	// Loss is nil unless the files lack decisions of this node. Alone then reports whether no peer has
	// received those, and Reached is the value for [Gap.Reached].
	Loss    *Doubt
	Alone   bool
	Reached Ancestor
	// Lease is the longest lease of the lost decisions, or 0 if that is unknown.
	Lease time.Duration
}

// Restore takes up the standing of the previous process. A wait begins again.
func (s *Standing) Restore(doubt *Doubt, gap Gap, accepted time.Time) {
	s.Accepted = accepted
	s.adopt(doubt, gap)
}

// Start adds what the files lack to the gap of the previous process.
func (s *Standing) Start(f Files) {
	s.stoppedLast = f.StoppedLast && !s.Gap.IsOpen()

	gap := s.Gap
	if f.GivenUp {
		gap = Gap{} // The earlier gap has gone with the locks.
	}
	if s.Doubt == nil && f.Loss == nil {
		gap.Have = f.Complete.lastInCluster()
	}

	if len(f.Peers) > 0 || f.Loss != nil {
		gap.Peers = f.Peers
	}
	if f.Loss != nil || f.Behind {
		gap = gap.lacking(max(f.Generation, 1))
	}
	if f.Loss != nil {
		gap.Lost = gap.Lost || f.Alone
		gap.Reached = f.Reached
	}
	if f.Lease > 0 && (!s.Gap.IsOpen() || s.Gap.isBounded()) {
		gap.Lease = max(f.Lease, s.Gap.Lease)
	}

	s.setGap(gap, f.Loss)
	s.needsWitness = f.HadStandby && len(gap.Peers) > 0
	s.away = f.Away
}

// peerWaitTimeouts is the number of failure timeouts in [LongestWait]. By default that is a minute, in which
// a machine boots or a pod is scheduled.
const peerWaitTimeouts = 30

// LongestWait returns how long a node that has served may wait for absent peers at a start. It then serves
// without them, because one live node must be enough.
func LongestWait(failureTimeout time.Duration) time.Duration {
	return peerWaitTimeouts * failureTimeout
}

// Awaited returns the absent peers that may have later locks than all running nodes. A starting node waits
// [LongestWait] for them. soleIn is the generation in which it last had no standby, or 0.
func (v *View) Awaited(soleIn uint64) []string {
	all := v.Describe()
	latest := all.Lineage.lastInCluster()
	for _, p := range v.Linked {
		if p.Heard {
			all.Gap = all.gapWith(p.Copy)
			latest = max(latest, p.Copy.Lineage.lastInCluster())
		}
	}
	absent := v.unheard(all.Gap, func(p *Peer) bool { return p.Heard })

	// The cluster has gone on without a generation before the latest. And no peer has what a node has lost
	// while it was alone.
	lacksLatest := all.Gap.Missing != 0 && all.Gap.Missing >= latest
	lostAlone := all.Gap.Lost && all.Gap.Missing == soleIn
	if lacksLatest && !lostAlone {
		return absent.Peers
	}

	ruledOut := v.ruledOut()
	return absent.without(func(addr string) bool { return slices.Contains(ruledOut, addr) }).Peers
}

// ruledOut returns the peers that have not taken over from the latest copy of the running nodes. That copy may
// be a peer's, because the first node of the list need not have been the last active one.
func (v *View) ruledOut() []string {
	latest := v.Describe()
	for _, p := range v.Linked {
		switch generation := p.Copy.generation(); {
		case generation > latest.generation():
			latest = p.Copy
		case generation == latest.generation():
			latest.RuledOut = slices.Concat(latest.RuledOut, p.Copy.RuledOut)
		}
	}
	return latest.RuledOut
}
