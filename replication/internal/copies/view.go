package copies

import (
	"slices"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// View is what a node with async or sync replication knows of all copies. The node is in doubt if it is
// active on a copy with an open [Gap]. The gap narrows whenever a peer's copy is fetched or merged, and the
// doubt ends with it. Standbys take over both with the locks.
type View struct {
	*Standing
	// Lineage describes the last complete copy in the node's tables. Saved describes the locks that it has
	// yet to merge into them or to pass on, or is nil.
	Lineage, Saved Lineage
	// Position is how far the copy in its tables has got.
	Position oplog.Position
	// Starting reports whether the node has neither been active nor had the active node's copy.
	Starting bool
	// WasRival reports whether it has stepped down, and the active node still lacks its locks.
	WasRival bool
	// Followed is the last active node that it has known since it started or was active itself.
	Followed Source
	// Follows reports whether it still follows that node.
	Follows bool
	// Listed are the other nodes of the peers list, and Linked the peers to which it has links.
	Listed []string
	Linked []*Peer
}

// Source is a node with the locks of a generation.
type Source struct {
	Addr       string
	Generation uint64
	// StopsAt is the end of its log in its last heartbeat, if that has announced a planned stop. Otherwise it is zero.
	StopsAt oplog.Position
}

// Describe describes the locks in the node's tables. The caller sets [Copy.Merges].
func (v *View) Describe() Copy {
	gap := v.Gap
	if !gap.IsOpen() {
		gap.Have = max(v.Lineage.lastInCluster(), v.Saved.lastInCluster())
	}
	if v.wasLeftBehind() {
		gap = gap.with(v.Followed.Addr).lacking(v.Followed.Generation)
	}

	if v.needsWitness {
		return Copy{Lineage: v.Lineage, Gap: gap, RuledOut: v.away}
	}
	return Copy{Lineage: v.Lineage, Gap: gap, RuledOut: v.Listed}
}

// Compare narrows the gap by the copies of peers, whose locks this node has or is about to merge. A peer's
// doubt becomes this node's if its loss remains. Peers that are no longer listed leave the gap too.
func (v *View) Compare(peers ...*Peer) {
	own := v.Describe()
	for _, p := range peers {
		p.Compared = true
		if !v.wasAccepted(p.Doubt) {
			own.Gap = own.gapWith(p.Copy)
		}
	}

	var report *Doubt
	for _, p := range peers {
		theirs := p.Copy.Gap
		isLost := theirs.Lost || (own.Gap.Lost && theirs.Reached.Generation != 0)
		isMissing := own.Gap.Missing != 0 && theirs.Missing == own.Gap.Missing
		if p.Doubt == nil || v.wasAccepted(p.Doubt) {
			continue
		}
		waitsLongest := !report.Waits() || p.Doubt.Wait > report.Wait
		if (isLost || isMissing) && waitsLongest {
			report = p.Doubt
		}
	}

	gap := v.unheard(own.Gap, func(p *Peer) bool { return p.Compared })
	if slices.ContainsFunc(peers, (*Peer).remembers) {
		v.needsWitness = false
	} else if slices.ContainsFunc(peers, v.mayHideLoss) {
		v.needsWitness = true
	}
	if v.needsWitness && len(peers) > 0 && len(gap.Peers) == 0 {
		v.needsWitness = false
		gap = gap.losing()
		report = v.NewDoubt("a standby may have taken over from this node, and has lost its data")
	}
	v.setGap(gap, report)
}

// mayHideLoss reports whether a peer that remembers nothing may have granted the later locks that the gap
// expects from it. A node that is founding a quorum looks new whatever its files have.
func (v *View) mayHideLoss(p *Peer) bool {
	return !p.Described && !v.stoppedLast && slices.Contains(v.Gap.Peers, p.Addr)
}

// unheard returns the gap with only the listed peers that heard does not select.
func (v *View) unheard(gap Gap, heard func(*Peer) bool) Gap {
	return gap.without(func(addr string) bool {
		wasHeard := slices.ContainsFunc(v.Linked, func(p *Peer) bool { return p.Addr == addr && heard(p) })
		return wasHeard || !slices.Contains(v.Listed, addr)
	})
}

// Promote raises a doubt for a node that becomes active without a handoff, unless its copy at base is known
// to be the latest.
func (v *View) Promote(base oplog.Position) {
	var diverged []string
	if v.Starting || v.Gap.IsOpen() {
		var contained []*Peer
		for _, p := range v.Linked {
			switch {
			case !p.Heard, base.Before(p.completeAt()):
			case p.Described && p.Copy.Merges && !v.Lineage.reaches(p.Copy.Lineage.At(p.Position).Last()):
				diverged = append(diverged, p.Addr) // Its locks arrive only with its join.
				v.stoppedLast = false
			default:
				contained = append(contained, p)
			}
		}
		v.Compare(contained...)
	}

	gap := v.Describe().Gap.with(diverged...)
	cause := "this node became active without knowing that it has the latest locks"
	if source := v.unfinishedSource(base); source.Addr != "" {
		cause = "this node took over before it had a complete copy of the locks"
		gap = gap.with(source.Addr).lacking(source.Generation)
	} else if v.wasLeftBehind() {
		cause = "the active node stopped before this node had its last decisions"
	}

	report := v.NewDoubt(cause)
	if v.Doubt != nil && len(gap.Peers) == 0 {
		report = nil // No absent peer can have granted further locks, so the doubt keeps its end.
	}
	v.setGap(gap, report)
}

// unfinishedSource returns the node whose later locks this one should have, but has not received in full.
// It returns the zero value if there is none.
func (v *View) unfinishedSource(base oplog.Position) Source {
	if base.LogID != 0 && base.SyncingGeneration == 0 {
		return Source{} // A failover goes on from any running copy.
	}
	if v.Followed.Generation > base.Generation || (v.Followed.Addr != "" && base.SyncedShards > 0) {
		return v.Followed
	}

	for _, p := range v.Linked {
		if p.Heard && base.Generation < p.Position.Generation {
			return Source{Addr: p.Addr, Generation: p.Position.Generation}
		}
	}
	return Source{}
}

// Continue returns the lineage after the next log has begun on the copy at base, which has seen those tokens.
func (v *View) Continue(base oplog.Position, seen Seen, next Ancestor) Lineage {
	lineage := v.Lineage.At(base)
	if base.SyncedShards > 0 {
		seen = Seen{} // A part of a later copy says nothing about the tokens in its other shards.
	}
	if unfinished := v.unfinishedSource(base); unfinished.Generation > base.Generation {
		lineage = lineage.continued(seen, Ancestor{Generation: unfinished.Generation})
		seen = Seen{}
	}
	return lineage.continued(seen, next)
}

// Join compares the copy of a peer that has sent all its locks to this active node.
func (v *View) Join(p *Peer) {
	p.Compared = true
	theirs := p.Copy.Gap
	bypassed := v.Lineage.bypasses(theirs.Missing) && !v.acceptedSince(theirs.Missing)
	if p.Copy.Merges && (v.Gap.IsOpen() || bypassed || theirs.Lost || !v.Lineage.reaches(theirs.Reached)) {
		v.waiveWait(p)
		v.Compare(p)
	}
	if bypassed {
		v.setGap(v.Gap, v.NewDoubt("the cluster went on without the locks that it had before"))
	}
	if len(v.Gap.Peers) > 0 {
		v.Compare()
	}
}

// waiveWait turns the wait of the active node or of a joining peer into a mere report, if the other one has
// served beside the lost locks. Their keys may have been granted already, and a wait would end every lease.
func (v *View) waiveWait(p *Peer) {
	own := v.Describe()
	wasRival := p.Described && p.Position.LogID != 0
	served := own
	if v.stoppedLast {
		served.Gap.Peers = nil // The length of a planned stop must not cause a wait.
	}

	switch {
	case p.Doubt.Waits() && !v.Doubt.Waits() && (served.servesDespite(p.Copy.Gap) || v.Doubt.SameLoss(p.Doubt)):
		p.Doubt = p.Doubt.WithoutWait()
	case v.Doubt.Waits() && !p.Doubt.Waits() && wasRival && p.Copy.servesDespite(own.Gap):
		v.adopt(v.Doubt.WithoutWait(), own.Gap)
	}
}

// Follow takes over the doubt of the active node once this node has its copy. A wait applies even before
// that, because this node may have to take over. A rival's locks may end that wait instead.
func (v *View) Follow(active *Peer, hasCopy bool) {
	if hasCopy {
		v.needsWitness = false
		v.adopt(active.Doubt, active.Copy.Gap)
		return
	}

	own := v.Describe()
	waives := v.WasRival && own.servesDespite(active.Copy.Gap)
	if active.Doubt.Waits() && !v.wasAccepted(active.Doubt) && !waives {
		own.Gap.Missing = max(own.Gap.Missing, active.Copy.Gap.Missing, 1)
		own.Gap.Lease = 0
		v.setGap(own.Gap, active.Doubt)
	}
}
