package access

import (
	"cmp"
	"fmt"
	"slices"
)

// This file finds likely mistakes in a policy.

// SharedCredential is a credential that two clients share. It identifies only the first.
type SharedCredential struct {
	// First and Second are the names of the clients.
	First, Second string
	// Token reports whether it is an access token, and not a certificate.
	Token bool
}

// SharedCredentials returns the credentials that several clients share.
func (r *Rules) SharedCredentials() (shared []SharedCredential) {
	owners := make(map[string]string)
	find := func(client, credential string, token bool) {
		first, taken := owners[credential]
		switch {
		case !taken:
			owners[credential] = client
		case first != client:
			shared = append(shared, SharedCredential{First: first, Second: client, Token: token})
		}
	}
	for i := range r.clients {
		c := &r.clients[i]
		for _, token := range c.Tokens {
			find(c.Name, string(token[:]), true)
		}
		for _, fields := range c.conditions() {
			find(c.Name, fmt.Sprintf("%q", sortedFields(fields)), false)
		}
	}
	return shared
}

// Overlap describes two clients whose per-identity keys overlap: a grant of Identity covers keys that
// are meant for Other.
type Overlap struct {
	Identity, Other string
	// Key is the key or prefix of that grant.
	Key string
}

// FindOverlap looks for an overlap between per-identity grants. For example, {identity}/* gives
// client a the prefix a/, which covers all keys of client a/b.
func (p *Policy) FindOverlap() (found Overlap, ok bool) {
	type space struct {
		Grant
		identity string
	}
	var spaces []space
	for i := range p.Clients {
		name := p.Clients[i].Name
		for _, g := range slices.Concat(p.Clients[i].Grants, p.Grants) {
			if g.PerIdentity {
				spaces = append(spaces, space{g.forIdentity(name), name})
			}
		}
	}
	// Sort each prefix before the keys that it covers.
	slices.SortStableFunc(spaces, func(a, b space) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), trueFirst(a.Prefix, b.Prefix), cmp.Compare(a.identity, b.identity))
	})
	var enclosing []space
	for _, s := range spaces {
		for len(enclosing) > 0 && !enclosing[len(enclosing)-1].includes(&s.Grant) {
			enclosing = enclosing[:len(enclosing)-1]
		}
		if n := len(enclosing); n > 0 && enclosing[n-1].identity != s.identity {
			return Overlap{enclosing[n-1].identity, s.identity, enclosing[n-1].Key}, true
		}
		enclosing = append(enclosing, s)
	}
	return Overlap{}, false
}

// ShadowedGrants returns the grants that denials cancel completely. Each Decision holds one grant and its
// owner.
func (r *Rules) ShadowedGrants() (shadowed []Decision) {
	find := func(c *Client, written []Grant, owner string) {
		for i := range written {
			if g := &c.Grants[i]; g.Right != 0 && c.remaining(g) == 0 {
				shadowed = append(shadowed, Decision{Rule: written[i], Owner: owner})
			}
		}
	}
	find(&r.anonymous, r.policy.Grants, "")
	for i := range r.clients {
		find(&r.clients[i], r.policy.Clients[i].Grants, r.clients[i].Name)
	}
	return shadowed
}

// LooseRule is a rule that restricts less than its author probably expects.
type LooseRule struct{ Rule, Advice string }

// LooseRules returns the readers that may also write, and the limits that protect no key.
func (r *Rules) LooseRules() (loose []LooseRule) {
	everyone := append([]Client{r.anonymous}, r.clients...)
	for _, f := range r.policy.Limits {
		if !slices.ContainsFunc(everyone, func(c Client) bool { return c.mayAcquireAny(f.keys()) }) {
			loose = append(loose, LooseRule{f.Text(), "no client may acquire these keys; check their spelling"})
		}
	}
	loose = append(loose, r.anonymous.writingReaders(r.policy.Grants, "")...)
	for i := range r.clients {
		own := &r.policy.Clients[i]
		owner := fmt.Sprintf(" (client %s)", own.Name)
		loose = append(loose, r.clients[i].writingReaders(own.Grants, owner)...)
		for _, f := range own.Limits {
			if !slices.ContainsFunc(r.policy.Limits, func(shared FixedLimit) bool { return shared.keys().includes(f.keys()) }) {
				loose = append(loose, LooseRule{f.Text() + owner, "it binds only this client; write a limit outside the client blocks to bind all"})
			}
		}
	}
	return loose
}

// mayAcquireAny reports whether a grant lets the client acquire one of the keys.
func (c *Client) mayAcquireAny(keys *Grant) bool {
	return slices.ContainsFunc(c.Grants, func(g Grant) bool {
		return c.remaining(&g)&(Acquire|AcquireShared) != 0 && (g.includes(keys) || keys.includes(&g))
	})
}

// writingReaders returns the grants of AcquireShared whose keys the client may all lock exclusively too.
// written are its first grants, as they were configured.
func (c *Client) writingReaders(written []Grant, owner string) (loose []LooseRule) {
	for i := range written {
		if g := &c.Grants[i]; g.Right == AcquireShared && c.remaining(g) != 0 && includesWith(c.Grants, Acquire, g) {
			loose = append(loose, LooseRule{
				"allow " + written[i].Text() + owner,
				"a rule 'allow acquire' gives the same client exclusive locks on these keys; move that rule into the blocks of the writers",
			})
		}
	}
	return loose
}
