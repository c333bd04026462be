package copies

import (
	"iter"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
)

// Descent describes the copy that a node brings into a quorum. The JSON names are part of the quorum's log,
// and of the peer protocol.
type Descent struct {
	Lineage Lineage `json:"Lineage,omitempty"`
	// Own is the greatest token among the locks that the node has not passed on, or 0.
	Own uint64 `json:"Own,omitempty"`
	// Merged has the last log of each copy that a founding has merged into this one.
	Merged []Ancestor `json:"Merged,omitempty"`
	// Missing is the latest generation that the copy is known to lack, or 0. It is also 0 if a doubt reports
	// that gap already.
	Missing uint64 `json:"Missing,omitempty"`
}

// LosesLocksTo reports whether the founder's copy may lack grants or renewals of this copy. A founder of an
// earlier release has no lineage.
func (d Descent) LosesLocksTo(founder Descent) bool {
	switch {
	case d.Own == 0, len(founder.Lineage) == 0:
		return false
	case !founder.hasMerged(d.Merged...):
		return true
	case founder.hasMerged(d.Lineage.Last()):
		return false
	}

	last := d.Lineage.Last()
	end, descends := founder.Lineage.withWholeLog().endOf(last)
	return !descends || end.Index < last.Index || (end.Index == last.Index && d.Own > end.Token)
}

// Into returns what this copy adds to the founder's.
func (d Descent) Into(founder Descent, holders iter.Seq[*lockcore.Held]) Merge {
	own := Returning{Holders: holders}
	if founder.hasMerged(d.Merged...) { // The lineage does not describe what an earlier founding has merged.
		own.Lineage = d.Lineage
	}
	return own.Into(founder.Lineage)
}

// With describes this copy after another one was merged into it.
func (d Descent) With(other Descent) Descent {
	d.Own = max(d.Own, other.Own)
	d.Merged = slices.Concat(d.Merged, other.Merged, []Ancestor{other.Lineage.Last()})
	return d
}

func (d Descent) hasMerged(ends ...Ancestor) bool {
	return !slices.ContainsFunc(ends, func(a Ancestor) bool { return !slices.Contains(d.Merged, a) })
}
