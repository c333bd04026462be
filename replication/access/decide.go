package access

// Decision is the outcome of an access check, with the rule that decided it.
type Decision struct {
	Allowed bool
	// Rule is the deciding grant or denial, as configured. Its Right is 0 if the request was denied
	// because no grant covers it.
	Rule Grant
	// Owner is the client whose block contains the rule. It is empty for a shared rule.
	Owner string
}

// Decide is like [Client.May], but also returns the deciding rule. identity must be known to the
// rules, or "" for the anonymous client.
func (r *Rules) Decide(identity string, rights Right, key []byte) Decision {
	c, own := r.resolved(identity)
	allowed := c.May(rights, key)
	if !allowed && !(&Client{Grants: c.Grants}).May(rights, key) {
		return Decision{}
	}
	left := rights
	for i := range c.Denials {
		if !c.Denials[i].covers(left, key) {
			continue
		}
		left &^= c.Denials[i].Right
		if !allowed && !(&Client{Grants: c.Grants}).May(left, key) {
			return decidedBy(i, own.Denials, r.policy.Denials, own.Name, false)
		}
	}
	for i := range c.Grants {
		if c.Grants[i].covers(left, key) {
			return decidedBy(i, own.Grants, r.policy.Grants, own.Name, true)
		}
	}
	return Decision{}
}

// Terms is like [Client.Terms] for an identity as in [Rules.Decide].
func (r *Rules) Terms(identity string, key []byte, limit uint32) Terms {
	c, _ := r.resolved(identity)
	return c.Terms(key, limit)
}

// OnlyShares reports whether AcquireShared is the only right with which an identity can release the key.
func (r *Rules) OnlyShares(identity string, key []byte) bool {
	c, _ := r.resolved(identity)
	return c.May(AcquireShared, key) && !c.May(Acquire|Release, key)
}

// resolved returns an identity's client with the shared rules, and as it was configured.
func (r *Rules) resolved(identity string) (c, own *Client) {
	if i, ok := r.byName[identity]; ok && identity != "" {
		return &r.clients[i], &r.policy.Clients[i]
	}
	return &r.anonymous, &Client{}
}

// decidedBy returns a decision by rule i, counting the client's own rules before the shared ones.
func decidedBy(i int, own, shared []Grant, name string, allowed bool) Decision {
	if i < len(own) {
		return Decision{Allowed: allowed, Rule: own[i], Owner: name}
	}
	return Decision{Allowed: allowed, Rule: shared[i-len(own)]}
}

// RightsToRelease returns the rights that allow identity to release or renew a lock of holder. Any
// one of them is enough. They include Acquire for its own locks, and for locks whose holder is
// anonymous or no longer in the rules. AcquireShared covers only its own.
func (r *Rules) RightsToRelease(identity, holder string) Right {
	switch {
	case identity == holder:
		return Acquire | AcquireShared | Release
	case !r.Knows(holder):
		return Acquire | Release
	}
	return Release
}
