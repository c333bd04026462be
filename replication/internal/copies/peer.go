package copies

import "github.com/caddylock/caddylock/replication/internal/oplog"

// Peer is what a node has learnt about the copy of a peer. It lasts as long as their link.
type Peer struct {
	Addr string
	// Heard reports whether the peer has sent a heartbeat. The next fields come from the last one.
	Heard    bool
	Stopping bool
	Position oplog.Position
	Doubt    *Doubt
	// Copy is a guess unless Described is set.
	Copy      Copy
	Described bool
	// Secured is how far the journal of an active peer has got. It is nil if that peer keeps none.
	Secured *oplog.Position

	// Compared reports whether this node's gap takes the peer's copy into account.
	Compared bool

	// firstSeen is the greatest generation that the peer knew at its first heartbeat. A quorum's node tells no
	// more about its files.
	firstSeen uint64
}

// Hear notes a heartbeat, and the greatest generation that its sender knows.
func (p *Peer) Hear(seen uint64) {
	if !p.Heard {
		p.Heard, p.firstSeen = true, seen
	}
}

// Guess describes the copy of a peer that does not, because it runs a quorum or has just stopped.
func (p *Peer) Guess(isActive bool) {
	gap := Gap{Have: p.Position.Generation}
	if p.Doubt != nil {
		gap = Gap{Missing: max(1, p.Position.Generation)}
	}
	p.Copy = Copy{Lineage: Lineage{}.At(p.Position), Gap: gap, Merges: isActive || p.Position.Generation == 0}
}

// BringsLocks reports whether the peer passes any copy to the active node before it joins.
func (p *Peer) BringsLocks() bool { return p.Copy.Merges && p.Copy.Lineage.Last().Generation != 0 }

// BringsOtherLog reports whether it passes on a copy of another log than the one in which own ends.
func (p *Peer) BringsOtherLog(own Lineage) bool {
	return p.Described && p.BringsLocks() && !p.Copy.Lineage.Last().isSameLog(own.Last())
}

// ReplacesJournal reports whether a node that follows the peer may remove its journal. mergedAt is where
// the peer's log had that node's locks, or zero. A peer without a journal will never have more than its memory.
func (p *Peer) ReplacesJournal(mergedAt oplog.Position) bool {
	if mergedAt.Generation == 0 {
		return false
	}
	return p.Secured == nil || !p.Secured.Before(mergedAt)
}

// NeedsStandbyCopy reports whether a standby must pass on its copy, before the peer's copy overwrites it.
// Usually it must not, because the node that decided those locks knows better which have ended.
//
// It must if it keeps a journal that the peer does not continue. Its successor has then died, or has never
// taken over. It also must if the peer has served beside its cluster: as a single node, or outside the quorum
// with the given ID.
func (p *Peer) NeedsStandbyCopy(own Lineage, keepsJournal bool, quorum uint64) bool {
	theirs, last := p.Copy.Lineage, own.Last()
	switch {
	case !p.Described:
		return false
	case keepsJournal && !theirs.reaches(last):
		return true
	case quorum != 0 && last.LogID == quorum && !theirs.reaches(Ancestor{Generation: last.Generation, LogID: quorum}):
		return true
	}
	return own.isRelated(theirs) && theirs.bypasses(last.Generation)
}

// remembers reports whether the peer has ever had or followed any locks.
func (p *Peer) remembers() bool {
	return p.Copy.Lineage.Last().Generation != 0 || p.Copy.Gap.IsOpen() || (!p.Described && p.firstSeen != 0)
}

// completeAt returns the last position at which the peer's copy was complete.
func (p *Peer) completeAt() oplog.Position {
	return oplog.Position{Generation: p.Position.Generation, Index: p.Position.Index}
}
