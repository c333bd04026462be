package copies

import (
	"slices"

	"github.com/caddylock/caddylock/lockcore"
)

// This file says which locks a copy has had. Every answer may be too small, which at worst keeps a key held.
// One that is too large would end the lock of a living holder.

// Seen is a set of tokens: all up to Token, except that bit n of Skipped leaves out the one n below it.
type Seen struct {
	Token   uint64 `json:"Token,omitempty"`
	Skipped uint64 `json:"Skipped,omitempty"`
}

// skippedBits is the size of [Seen.Skipped].
const skippedBits = 64

func (s Seen) has(token uint64) bool { return token <= s.Token && s.Skipped>>(s.Token-token)&1 == 0 }

// endOf returns the place at which the copy has left a log. It reports whether the copy descends from all
// locks that the log had there. A copy that was partly overwritten since does not.
func (l Lineage) endOf(log Ancestor) (end Ancestor, descends bool) {
	for _, a := range slices.Backward(l) {
		if a.Partial {
			break
		}
		if a.Generation != 0 && a.Generation == log.Generation && a.LogID == log.LogID {
			return a, true
		}
	}
	return Ancestor{}, false
}

// received returns the tokens whose grants the copy has received, in the logs that it shares with the other.
//
// Its own Seen can be too small, because a restart or a snapshot shows only the tokens that are still held.
// So it also counts what the other copy has seen of a log, if it has got further in that log.
func (l Lineage) received(other Lineage) Spans {
	var ranges []Span
	for _, theirs := range other {
		own, descends := l.endOf(theirs)
		if !descends {
			continue
		}

		ranges = append(ranges, own.grants()...)
		if own.Index > theirs.Index {
			ranges = append(ranges, theirs.grants()...)
		}
	}
	return union(ranges)
}

// maxRollovers bounds the generations that one log's counter may have filled. That is 4e12 grants.
const maxRollovers = 1 << 16

// grants returns those tokens of Seen that the log itself has issued. Any other may lie between them unseen.
//
// It returns none if Seen ends in a merged token. For example, a copy receives the tokens 101 to 104 of a log,
// and a rival's token 900. Its Seen then has all tokens up to 900, although the log went on to 105.
func (a Ancestor) grants() Spans {
	const counters = 1 << lockcore.CounterBits
	perGeneration := lockcore.Token(1, 0, 0)
	start := a.Generation*perGeneration + a.Start
	samePlace := a.Token%perGeneration/counters == a.Start/counters
	if a.Start == 0 || a.Token <= start || !samePlace {
		return nil
	}

	// A full counter rolls over into the next generation. The log must have an entry for each of those grants.
	rollovers := a.Token/perGeneration - a.Generation
	count := rollovers*counters + a.Token%counters - start%counters
	if rollovers > maxRollovers || (rollovers > 0 && count > a.Index) {
		return nil
	}

	var issued Spans
	for i := range rollovers + 1 {
		first := start - start%counters + i*perGeneration
		issued = append(issued, Span{max(first, start+1), min(first+counters-1, a.Token)})
	}
	var skipped []uint64
	for n := range min(skippedBits, a.Token-start) {
		if !a.has(a.Token - n) {
			skipped = append(skipped, a.Token-n)
		}
	}
	return issued.without(skipped)
}

// Overtaken tracks the grants that a standby still lacks, although it has received later ones. Shards decide
// concurrently, so a grant can enter the log after hundreds of greater tokens. The zero value is ready.
type Overtaken struct {
	greatest uint64
	// tokens is ascending.
	tokens []uint64
}

const (
	// maxConcurrentGrants is the number of shards. A greater step leads to the tokens of another log.
	maxConcurrentGrants = 64
	// maxOvertaking is the distance after which a token must have come with a snapshot instead.
	maxOvertaking = 1 << 16
)

// Note takes the token of the log's next grant.
func (o *Overtaken) Note(token uint64) {
	if token <= o.greatest {
		o.tokens = slices.DeleteFunc(o.tokens, func(t uint64) bool { return t == token })
		return
	}

	if token-o.greatest <= maxConcurrentGrants {
		for t := o.greatest + 1; t < token; t++ {
			o.tokens = append(o.tokens, t)
		}
	}
	o.greatest = token
	for len(o.tokens) > 0 && token-o.tokens[0] > maxOvertaking {
		o.tokens = o.tokens[1:]
	}
}

// Narrow ends a set below the first overtaken token, if that is too far back for [Seen.Skipped].
func (o *Overtaken) Narrow(seen Seen) Seen {
	if len(o.tokens) > 0 && seen.Token == o.greatest && seen.has(o.tokens[0]) {
		return Seen{Token: o.tokens[0] - 1}
	}
	return seen
}
