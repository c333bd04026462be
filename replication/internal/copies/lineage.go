package copies

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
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
	// Seen has the tokens that the copy had received when the next log began. After a merge it can have
	// further ones: see [Lineage.withoutMerged].
	Seen
}

// Seen is a set of tokens: all up to Token, except that bit n of Skipped leaves out the one n below it.
type Seen struct {
	Token   uint64 `json:"Token,omitempty"`
	Skipped uint64 `json:"Skipped,omitempty"`
}

func (s Seen) has(token uint64) bool { return token <= s.Token && s.Skipped>>(s.Token-token)&1 == 0 }

// startToken returns the token above which the log's own tokens lie.
func (a Ancestor) startToken() uint64 { return lockcore.Token(a.Generation, 0, 0) + a.Start }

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
	last := Ancestor{Generation: p.Generation, LogID: p.LogID, Index: p.Index}
	i := slices.IndexFunc(l, last.isSameLog)
	if i < 0 {
		return Lineage{last}
	}

	last.LogID = cmp.Or(last.LogID, l[i].LogID)
	last.Start = l[i].Start
	last.Single = l[i].Single
	return append(slices.Clone(l[:i]), last)
}

// continued returns the lineage after a new log has begun on a copy that had received the given
// tokens. l must not be empty.
func (l Lineage) continued(seen Seen, next Ancestor) Lineage {
	continued := append(slices.Clone(l), next)
	continued[len(l)-1].Seen = seen
	return continued[max(0, len(continued)-maxAncestors):]
}

// KnownTo returns the tokens that both copies had seen when they parted. Merges can make that set too
// large, so only [Lineage.UnknownTo] can tell whether a lock has ended. related is false if the two have no
// common ancestor. A single node needs none: its locks began apart from all others, so no token is known.
func (l Lineage) KnownTo(other Lineage) (known Seen, related bool) {
	for i, own := range slices.Backward(l) {
		j := slices.IndexFunc(other, own.isSameLog)
		switch {
		case j < 0:
		case i < len(l)-1 && (j == len(other)-1 || other[j].Index >= own.Index): // This copy has left the common log first.
			return own.Seen, true
		case j < len(other)-1 && other[j].Index <= own.Index: // The other copy has left it first.
			return other[j].Seen, true
		default: // The other copy descends from this one.
			return Seen{Token: math.MaxUint64}, true
		}
	}
	return Seen{}, l.Last().Single || slices.ContainsFunc(other, func(a Ancestor) bool { return a.Single })
}

// UnknownTo yields those holders of this copy that a related copy may never have received. Besides the
// later tokens, those are the older ones that this copy has got by a merge. A token from before the other
// lineage may be one of them, unless the other copy has all entries of this one.
func (l Lineage) UnknownTo(other Lineage, holders iter.Seq[*lockcore.Held]) iter.Seq[*lockcore.Held] {
	lacksEntries := !other.Reaches(l.Last())
	if lacksEntries {
		l, other = l.withoutMerged(), other.withoutMerged()
	}

	known, _ := l.KnownTo(other)
	return func(yield func(*lockcore.Held) bool) {
		if known.Token == math.MaxUint64 {
			return
		}
		for h := range holders {
			mayBeMerged := other.skips(h.Token) || lacksEntries && other.logAfter(h.Token) == 0
			if (!known.has(h.Token) || mayBeMerged) && !yield(h) {
				return
			}
		}
	}
}

// withoutMerged returns the lineage without the tokens that a merge may have added to each Seen.
//
// For example, a copy receives the tokens 101 to 104 of a log, and a rival's token 900 by a merge. Its Seen
// then has all tokens up to 900, although the log went on to 105 and the rival also issued 899. So a Seen
// that ends above the log's own tokens counts only up to the log's start. The same applies if the counter
// has overflowed, or if the start is unknown, as in a quorum's log. At worst that keeps a key held.
func (l Lineage) withoutMerged() Lineage {
	narrowed := slices.Clone(l)
	for i, a := range l {
		start := a.startToken()
		endsInLog := a.Start != 0 && a.Token>>lockcore.CounterBits == start>>lockcore.CounterBits
		if a.Token > start && !endsInLog {
			narrowed[i].Seen = Seen{Token: start}
		}
	}
	return narrowed
}

// Reaches reports whether the copy may have received a log up to the given place. That may be zero.
func (l Lineage) Reaches(place Ancestor) bool {
	i := slices.IndexFunc(l, place.isSameLog)
	if i < 0 {
		return place.Generation == 0 || l.beginsAfter(place.Generation)
	}
	return i == len(l)-1 || l[i].Index >= place.Index
}

// ContinuesWhole reports whether the copy descends from a complete copy of a log. An incomplete one leaves
// no log ID or no tokens in the lineage.
func (l Lineage) ContinuesWhole(log Ancestor) bool {
	return slices.ContainsFunc(l, func(a Ancestor) bool { return a.isSameLog(log) && a.LogID != 0 && (a.Token != 0 || a.Index == 0) })
}

// skips reports whether a token lies between two logs of the lineage, so that only a merge can bring it.
func (l Lineage) skips(token uint64) bool {
	next := l.logAfter(token)
	return next > 0 && !l[next-1].has(token)
}

// logAfter returns the index of the first log whose tokens begin above the token, or -1.
func (l Lineage) logAfter(token uint64) int {
	return slices.IndexFunc(l, func(a Ancestor) bool { return token < a.startToken() })
}

// BeganEmpty reports whether the lineage reaches back to a start without any locks.
func (l Lineage) BeganEmpty() bool { return len(l) > 0 && l[0].Generation == 0 }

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

// divergesFrom reports whether this copy belongs to a log from which the other is known not to descend.
func (l Lineage) divergesFrom(other Lineage) bool {
	last := l.Last()
	return last.Generation != 0 && !other.beginsAfter(last.Generation) && !slices.ContainsFunc(other, last.isSameLog)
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
