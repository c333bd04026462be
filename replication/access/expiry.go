package access

import (
	"cmp"
	"slices"
	"time"
)

// At returns the rules without the access tokens that have expired by now. It returns r itself as
// long as the set of valid tokens is unchanged.
func (r *Rules) At(now time.Time) *Rules {
	if r == nil || !now.Before(r.since) && (r.until.IsZero() || now.Before(r.until)) {
		return r
	}
	at := *r
	at.clients = slices.Clone(r.clients)
	at.since = time.Time{}
	for i := range at.clients {
		c := &at.clients[i]
		c.Tokens = slices.DeleteFunc(slices.Clone(r.policy.Clients[i].Tokens), func(t TokenHash) bool {
			end, limited := c.Ends[t]
			ended := limited && !now.Before(end)
			if ended && end.After(at.since) {
				at.since = end
			}
			return ended
		})
	}
	at.until = at.firstExpiry()
	return &at
}

// firstExpiry returns when the next token expires, or the zero time if none does.
func (r *Rules) firstExpiry() (first time.Time) {
	for i := range r.clients {
		for _, t := range r.clients[i].Tokens {
			if end, limited := r.clients[i].Ends[t]; limited && (first.IsZero() || end.Before(first)) {
				first = end
			}
		}
	}
	return first
}

// TokenExpiry is the expiry time of a client's access token.
type TokenExpiry struct {
	Identity string
	End      time.Time
}

// TokenExpiries returns the tokens that expire in the interval [from, to), earliest first.
func (r *Rules) TokenExpiries(from, to time.Time) (ends []TokenExpiry) {
	if r == nil {
		return nil
	}
	for i := range r.policy.Clients {
		c := &r.policy.Clients[i]
		for _, t := range c.Tokens {
			if end, limited := c.Ends[t]; limited && !end.Before(from) && end.Before(to) {
				ends = append(ends, TokenExpiry{c.Name, end})
			}
		}
	}
	slices.SortFunc(ends, func(a, b TokenExpiry) int {
		return cmp.Or(a.End.Compare(b.End), cmp.Compare(a.Identity, b.Identity))
	})
	return slices.Compact(ends)
}

// Expired returns the owner and the expiry time of an expired access token. It returns false for a
// valid or unknown token.
func (r *Rules) Expired(token *TokenHash, now time.Time) (TokenExpiry, bool) {
	if r == nil || token == nil || r.At(now).byToken(token) != nil {
		return TokenExpiry{}, false
	}
	for i := range r.policy.Clients {
		c := &r.policy.Clients[i]
		if end, limited := c.Ends[*token]; limited && !now.Before(end) && slices.Contains(c.Tokens, *token) {
			return TokenExpiry{c.Name, end}, true
		}
	}
	return TokenExpiry{}, false
}
