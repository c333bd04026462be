package access

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// unlimited is the limit of a lock that tolerates any number of holders.
const unlimited = math.MaxUint32

// FixedLimit is a rule that fixes the limit of holders that acquires of a key must state.
type FixedLimit struct {
	// Holders is the limit. 1 means exclusive.
	Holders uint32
	// Key is a key, or with Prefix the start of keys.
	Key    string
	Prefix bool
}

// Text returns the rule as it is written in a configuration.
func (f *FixedLimit) Text() string { return fmt.Sprintf("limit %d %s", f.Holders, f.keys().Text()) }

// keys returns the keys of the rule as a grant without a right.
func (f *FixedLimit) keys() *Grant { return &Grant{Key: f.Key, Prefix: f.Prefix} }

// sortedLimits sorts exact keys first, then prefixes from the longest to the shortest.
func sortedLimits(limits []FixedLimit) []FixedLimit {
	return slices.SortedStableFunc(slices.Values(limits), func(a, b FixedLimit) int {
		return cmp.Or(trueFirst(!a.Prefix, !b.Prefix), cmp.Compare(len(b.Key), len(a.Key)))
	})
}

// limitFor returns the first of the sorted rules that covers the key, or nil.
func limitFor(limits []FixedLimit, key []byte) *FixedLimit {
	for i := range limits {
		if limits[i].keys().matches(key) {
			return &limits[i]
		}
	}
	return nil
}

// Verdict says whether the rules allow an acquire.
type Verdict uint8

// The verdicts.
const (
	// Allowed means that they do.
	Allowed Verdict = iota
	// NoRight means that the client lacks the right.
	NoRight
	// WrongLimit means that a rule fixes another limit for the key.
	WrongLimit
)

// Terms are the rules that apply to one acquire.
type Terms struct {
	// Right is the right that the acquire needs.
	Right Right
	// Own and Shared are the most specific rules that fix the key's limit, in the client's block and for
	// all clients. The acquire must have the limit of either, unless both are nil.
	Own, Shared *FixedLimit
}

// Terms returns the rules for an acquire. Its limit is 0 or 1 if it is exclusive, and
// [math.MaxUint32] for any number of holders.
//
// A limit that the client chooses freely needs Acquire, because two holders with the limit 2 keep out
// all others as an exclusive one does. A denial of AcquireShared applies to it all the same.
func (c *Client) Terms(key []byte, limit uint32) Terms {
	t := Terms{Right: Acquire, Own: limitFor(c.Limits, key), Shared: limitFor(c.sharedLimits, key)}
	if limit == unlimited || limit > 1 && (t.Fixed() || !c.May(AcquireShared, key)) {
		t.Right = AcquireShared
	}
	return t
}

// LimitRule returns the text of a rule that fixes the key's limit for the client, or "". The client
// may be nil.
func (c *Client) LimitRule(key []byte) string {
	if c == nil {
		return ""
	}
	if fixed := cmp.Or(limitFor(c.Limits, key), limitFor(c.sharedLimits, key)); fixed != nil {
		return fixed.Text()
	}
	return ""
}

// Fixed reports whether a rule fixes the limit.
func (t *Terms) Fixed() bool { return t.Own != nil || t.Shared != nil }

// Accepts reports whether no rule forbids the limit.
func (t *Terms) Accepts(limit uint32) bool {
	limit = max(1, limit)
	return !t.Fixed() || t.Own != nil && t.Own.Holders == limit || t.Shared != nil && t.Shared.Holders == limit
}

// JudgeAcquire decides about an acquire. A nil client has no rights. It does not allocate.
func (c *Client) JudgeAcquire(key []byte, limit uint32) Verdict {
	if c == nil {
		return NoRight
	}
	switch t := c.Terms(key, limit); {
	case !c.May(t.Right, key):
		return NoRight
	case !t.Accepts(limit):
		return WrongLimit
	}
	return Allowed
}

// NamedKeys returns the keys and prefixes of the client's grants and limits, including the shared ones.
func (c *Client) NamedKeys() (keys []string) {
	for _, g := range c.Grants {
		keys = append(keys, g.Key)
	}
	for _, f := range slices.Concat(c.Limits, c.sharedLimits) {
		keys = append(keys, f.Key)
	}
	return keys
}
