package access

import (
	"crypto/subtle"
	"slices"
	"time"
)

// Policy is the access configuration, from which [Policy.Rules] builds the rules.
type Policy struct {
	// Grants and Denials apply to all clients, named or anonymous.
	Grants, Denials []Grant
	// Limits fix the limit of holders of keys, for all clients.
	Limits []FixedLimit
	// Clients are ordered. If credentials match several clients, the first wins.
	Clients []Client
	// Quotas apply to the identities that match their patterns.
	Quotas []PatternQuota
	// Operators may use the status page and the admin API.
	Operators []Operator
}

// Rules is a Policy prepared for access checks. It is immutable and safe for concurrent use.
type Rules struct {
	policy *Policy
	// clients parallels policy.Clients. Each has its own grants and denials, followed by the shared
	// ones.
	clients []Client
	// viewers parallels clients.
	viewers []Operator
	// byName maps a name to its index in clients.
	byName map[string]int
	// anonymous is the client for credentials that match no other.
	anonymous Client
	quotas    []PatternQuota
	operators Operators
	digest    string
	// Exactly the tokens in clients are valid in [since, until). A zero until means forever.
	since, until time.Time
}

// NewRules returns the rules of a policy that has only shared grants and clients.
func NewRules(shared []Grant, clients []Client) *Rules {
	return (&Policy{Grants: shared, Clients: clients}).Rules()
}

// Rules builds the rules. The policy must not be modified afterwards.
func (p *Policy) Rules() *Rules {
	r := &Rules{
		policy: p, clients: slices.Clone(p.Clients), byName: make(map[string]int, len(p.Clients)),
		anonymous: p.withShared(Client{}), quotas: bySpecificity(p.Quotas),
		operators: resolveOperators(p.Operators),
	}
	for i, c := range r.clients {
		r.clients[i] = p.withShared(c)
		r.viewers = append(r.viewers, viewerOf(&r.clients[i]))
		if _, duplicate := r.byName[c.Name]; !duplicate {
			r.byName[c.Name] = i
		}
	}
	r.digest = r.computeDigest()
	r.until = r.firstExpiry()
	return r
}

// withShared returns c with the shared rules added.
func (p *Policy) withShared(c Client) Client {
	c.Grants = includeShared(resolve(c.Name, c.Grants, p.Grants))
	c.Denials = includeShared(resolve(c.Name, c.Denials, p.Denials))
	c.Limits, c.sharedLimits = sortedLimits(c.Limits), sortedLimits(p.Limits)
	return c
}

// includeShared extends each rule about Acquire to AcquireShared.
func includeShared(rules []Grant) []Grant {
	for i := range rules {
		if rules[i].Right&Acquire != 0 {
			rules[i].Right |= AcquireShared
		}
	}
	return rules
}

// resolve joins the lists and replaces the identity placeholder.
func resolve(identity string, lists ...[]Grant) []Grant {
	all := slices.Concat(lists...)
	for i := range all {
		all[i] = all[i].forIdentity(identity)
	}
	return all
}

// Names returns the clients' names in configuration order.
func (r *Rules) Names() []string {
	names := make([]string, len(r.policy.Clients))
	for i := range names {
		names[i] = r.policy.Clients[i].Name
	}
	return names
}

// Knows reports whether the rules have a client of this name.
func (r *Rules) Knows(identity string) bool {
	return r != nil && identity != "" && r.named(identity) != nil
}

// named returns the client with this name, or nil.
func (r *Rules) named(identity string) *Client {
	if i, ok := r.byName[identity]; ok {
		return &r.clients[i]
	}
	return nil
}

// Identify returns the client with these credentials. An access token takes precedence over a
// certificate. The result is nil if the token is unknown or has expired.
func (r *Rules) Identify(c *Credentials) *Client {
	if c.Token != nil {
		return r.byToken(c.Token)
	}
	if c.Certificate != nil {
		for i := range r.clients {
			if r.clients[i].matches(c.Certificate) {
				return &r.clients[i]
			}
		}
	}
	return &r.anonymous
}

// byToken returns the first client with the token. It compares all tokens, in constant time.
func (r *Rules) byToken(token *TokenHash) (found *Client) {
	for i := range r.clients {
		for j := range r.clients[i].Tokens {
			if subtle.ConstantTimeCompare(token[:], r.clients[i].Tokens[j][:]) == 1 && found == nil {
				found = &r.clients[i]
			}
		}
	}
	return found
}
