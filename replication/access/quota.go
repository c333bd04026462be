package access

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Quota limits one identity across all its connections. A zero field means no limit.
type Quota struct {
	// MaxKeys limits the held keys, and MaxWaiters the queued acquires.
	MaxKeys, MaxWaiters, MaxConnections int
	MaxLease                            time.Duration
}

// or returns q with its zero fields taken from other.
func (q Quota) or(other Quota) Quota {
	return Quota{
		MaxKeys: cmp.Or(q.MaxKeys, other.MaxKeys), MaxWaiters: cmp.Or(q.MaxWaiters, other.MaxWaiters),
		MaxConnections: cmp.Or(q.MaxConnections, other.MaxConnections), MaxLease: cmp.Or(q.MaxLease, other.MaxLease),
	}
}

// PatternQuota is the quota of each identity that its pattern matches.
type PatternQuota struct {
	Pattern Pattern
	Quota   Quota
}

// Pattern matches identities. The zero value matches anonymous clients.
type Pattern struct {
	Name string
	// Prefix makes the pattern match all names that begin with Name.
	Prefix bool
}

// Matches reports whether the pattern matches the identity.
func (p Pattern) Matches(identity string) bool {
	if p.Prefix {
		return identity != "" && strings.HasPrefix(identity, p.Name)
	}
	return identity == p.Name
}

// bySpecificity sorts exact names first, then prefixes from the longest to the shortest.
func bySpecificity(quotas []PatternQuota) []PatternQuota {
	return slices.SortedStableFunc(slices.Values(quotas), func(a, b PatternQuota) int {
		return cmp.Or(
			trueFirst(!a.Pattern.Prefix, !b.Pattern.Prefix),
			cmp.Compare(len(b.Pattern.Name), len(a.Pattern.Name)),
		)
	})
}

// QuotaOf returns the quota of an identity. All anonymous clients share the quota of "". Each field
// comes from the client's own quota, or else from the most specific pattern that sets it. Nil rules
// have no quotas.
func (r *Rules) QuotaOf(identity string) (q Quota) {
	if r == nil {
		return q
	}
	if c := r.named(identity); c != nil {
		q = c.Quota
	}
	for i := range r.quotas {
		if r.quotas[i].Pattern.Matches(identity) {
			q = q.or(r.quotas[i].Quota)
		}
	}
	return q
}

// FairShare returns an identity's fair share of a limit. ownAndFree is the amount that it uses plus the
// amount that is free. An identity may take more only while it uses less than seven times the free
// amount. One identity thus gets 7/8 of the limit, two get 7/15 each, and some is always left for
// the next.
func FairShare(ownAndFree int64) int64 { return (7*max(0, ownAndFree) + 7) / 8 }
