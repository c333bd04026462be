package copies

import (
	"cmp"
	"math"
	"slices"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// maxAncestors bounds a lineage, so that it fits into the manifest.
const maxAncestors = 32

// Lineage lists the replication logs from which a copy descends, the oldest first. Each generation has a
// new log, and the copy belongs to the last one. An ancestor of generation 0 says that the next log began
// without any locks. A lineage is never changed in place.
type Lineage []Ancestor

// Ancestor is one log of a [Lineage]. The JSON names are part of the peer protocol and of the manifest.
type Ancestor struct {
	Generation uint64 `json:"Generation"`
	// LogID tells the logs of one generation apart. It is 0 if it is unknown.
	LogID uint64 `json:"LogID,omitempty"`
	// Start is the place and counter at which the log's tokens begin. Smaller tokens of its generation
	// come from a rival's log. It is 0 if it is unknown.
	Start uint64 `json:"Start,omitempty"`
	// Index is the last entry of this log that the copy has received.
	Index uint64 `json:"Index,omitempty"`
	// Single reports whether the log's node had no peers.
	Single bool `json:"Single,omitempty"`
	// Partial reports whether some shards were overwritten after Index, by a copy that never became complete.
	Partial bool `json:"Partial,omitempty"`
	// Seen has the tokens that the copy had received when the next log began. After a merge it can have
	// further ones: see [Ancestor.grants].
	Seen
}

// isSameLog reports whether both name one log.
func (a Ancestor) isSameLog(b Ancestor) bool {
	return a.Generation != 0 && a.Generation == b.Generation && (a.LogID == b.LogID || a.LogID == 0 || b.LogID == 0)
}

// Last returns the copy's own log, or the zero value if there is no copy.
func (l Lineage) Last() Ancestor {
	if len(l) == 0 {
		return Ancestor{}
	}
	return l[len(l)-1]
}

// At returns the lineage of the copy at a position. If l lacks that log, nothing is known of its ancestors.
func (l Lineage) At(p oplog.Position) Lineage {
	last := Ancestor{Generation: p.Generation, LogID: p.LogID, Index: p.Index, Partial: p.SyncedShards > 0}
	i := slices.IndexFunc(l, last.isSameLog)
	if i < 0 {
		return Lineage{last}
	}

	known := l[i] // #nosec G602 -- IndexFunc has found it
	last.LogID = cmp.Or(last.LogID, known.LogID)
	last.Start = known.Start
	last.Single = known.Single
	last.Partial = last.Partial || (known.Partial && known.Index == p.Index)
	return append(slices.Clone(l[:i]), last)
}

// continued returns the lineage after a new log has begun on a copy that had received the given
// tokens. l must not be empty.
func (l Lineage) continued(seen Seen, next Ancestor) Lineage {
	continued := append(slices.Clone(l), next)
	continued[len(l)-1].Seen = seen
	return continued[max(0, len(continued)-maxAncestors):]
}

// withWholeLog returns the lineage of a copy that has all entries of its last log. A heartbeat does not count those.
func (l Lineage) withWholeLog() Lineage {
	whole := slices.Clone(l)
	if len(whole) > 0 {
		whole[len(whole)-1].Index = math.MaxUint64
	}
	return whole
}

// reaches reports whether the copy may have received a log up to the given place. That may be zero.
func (l Lineage) reaches(place Ancestor) bool {
	i := slices.IndexFunc(l, place.isSameLog)
	if i < 0 {
		return place.Generation == 0 || l.beginsAfter(place.Generation)
	}
	return i == len(l)-1 || l[i].Index >= place.Index
}

// beganEmpty reports whether the lineage reaches back to a start without any locks.
func (l Lineage) beganEmpty() bool { return len(l) > 0 && l[0].Generation == 0 }

// lastInCluster returns the generation of the last log that is not a single node's, or 0. A single node's
// generations say nothing about the decisions of a cluster.
func (l Lineage) lastInCluster() uint64 {
	for _, a := range slices.Backward(l) {
		if !a.Single {
			return a.Generation
		}
	}
	return 0
}

// bypasses reports whether the copy has passed a generation without its locks: as a single node's, or by
// beginning empty after it. Generation 1 stands for an unknown one, and does not count.
func (l Lineage) bypasses(generation uint64) bool {
	next := slices.IndexFunc(l, func(a Ancestor) bool { return a.Generation > generation })
	if next <= 0 || generation <= 1 || l.includes(generation) {
		return false
	}
	return l[next].Single || l[next-1].Single || l[next-1].Generation == 0
}

// beginsAfter reports whether the lineage does not reach back to the generation.
func (l Lineage) beginsAfter(generation uint64) bool {
	return len(l) > 0 && l[0].Generation > generation
}

func (l Lineage) includes(generation uint64) bool {
	return slices.ContainsFunc(l, func(a Ancestor) bool { return a.Generation == generation })
}

// isRelated reports whether the lineages show how two copies came apart: they share a log, or one of them
// comes from a single node.
func (l Lineage) isRelated(other Lineage) bool {
	return l.Last().Single || slices.ContainsFunc(other, func(a Ancestor) bool { return a.Single || slices.ContainsFunc(l, a.isSameLog) })
}
