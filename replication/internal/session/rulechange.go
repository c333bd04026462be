package session

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/revocation"
)

// policy identifies one version of the access rules and revocation lists.
type policy struct {
	rules   *access.Rules
	revoked *revocation.Lists
}

// ApplyRules applies the current access rules and revocation lists to the open connections. After
// it returns, no denied waiter is granted a key. Locks already held last until their leases end.
//
// Access rules are replaced as a whole. A connection keeps its credentials, and is identified again when the
// rules have changed. Waiters are checked against the new rules before their shard's next decision.
func (s *Server) ApplyRules() {
	s.reviewMu.Lock()
	defer s.reviewMu.Unlock()
	var reviews []*waiterReview
	for _, c := range s.Conns.list() {
		if r := c.review(); r != nil {
			reviews = append(reviews, r)
		}
	}
	for i := range shards.Count {
		for rest := reviews; len(rest) > 0; {
			rest = reviewWaiters(s.Shards.At(i), s.Env.Now(), rest)
		}
	}
	for _, r := range reviews {
		if !r.deferred { // Otherwise housekeeping tries again, so that the denials are not late.
			r.conn.reviewed = r.policy
		}
	}
}

// waiterReview is a connection whose waiters must be checked against a new policy.
type waiterReview struct {
	conn *Conn
	// principal is a copy, because a shard cannot take requestMu.
	principal principal
	policy    policy
	deferred  bool
}

// review applies the current policy to the connection. It returns nil if no waiters need a check.
func (c *Conn) review() *waiterReview {
	o := c.options()
	current := policy{o.Access, o.Revoked}
	if current == c.reviewed {
		return nil
	}
	c.requestMu.Lock()
	defer c.requestMu.Unlock()
	if o.Access != nil {
		c.updateIdentity(o.Access) // The new quotas must apply to the next request.
	}
	identity, authorized := c.principal.hasAnyRight(o)
	c.identified = c.identified || identity != "" && c.greeting != helloRejected
	c.server.Conns.reclassify(&c.entry, identity, c.identified, authorized)
	if current != (policy{}) && c.everQueued {
		return &waiterReview{conn: c, principal: c.principal, policy: current}
	}
	c.reviewed = current
	return nil
}

// reviewWaiters removes one batch of denied waiters from a shard, and returns the remaining reviews.
// With shared locks it removes all at once, because one denied waiter may be blocking another.
func reviewWaiters(s *shards.Shard, now lockcore.Instant, reviews []*waiterReview) []*waiterReview {
	if _, ok := s.Lock(now); !ok {
		defer s.Unlock()
		for _, r := range reviews {
			r.deferTo(s)
		}
		return nil
	}
	defer s.Commit(nil, shards.Cause{})
	for {
		if r := reviews[0]; !r.conn.denyWaiters(s, &r.principal) {
			reviews = reviews[1:]
		}
		if len(reviews) == 0 || s.Table.Shared() == 0 {
			return reviews
		}
	}
}

// deferTo makes a locked shard remove the denied waiters before its next decision.
func (r *waiterReview) deferTo(s *shards.Shard) {
	if !s.Table.Waits(r.conn) {
		return
	}
	r.deferred = true
	principal := r.principal // Shards run concurrently, so each needs its own.
	s.Defer(r.conn, func() {
		for r.conn.denyWaiters(s, &principal) {
		}
	})
}

// refusals has the answer to a waiter for each verdict.
var refusals = [...]lockcore.Refusal{access.NoRight: lockcore.Denied, access.WrongLimit: lockcore.WrongLimit}

// denyWaiters removes one batch of denied waiters from a locked shard, and reports whether more
// remain.
func (c *Conn) denyWaiters(s *shards.Shard, p *principal) (more bool) {
	// No lease may expire first, because that could pass the key to a denied waiter.
	const beforeAllDeadlines lockcore.Instant = 0
	o := c.options()
	effects, more := s.Table.Review(beforeAllDeadlines, c, func(key []byte, limit lockcore.Limit) lockcore.Refusal {
		return refusals[p.judge(o, &wire.Request{Op: wire.OpAcquire, Key: key, Limit: uint32(limit)})]
	})
	for i := range effects {
		switch e := &effects[i]; {
		case e.Conn != lockcore.Conn(c):
		case e.Refusal == lockcore.WrongLimit:
			c.reportDenial(p, &wire.Request{Op: wire.OpAcquire, Key: e.Key}, audit.DeniedLimit, "")
		case e.Refusal == lockcore.Denied:
			c.reportDenial(p, &wire.Request{Op: wire.OpAcquire, Key: e.Key}, audit.DeniedRight, "")
			if p.isRevoked(o.Revoked) {
				e.Refusal = lockcore.Revoked
			}
		}
	}
	s.Publish(effects, shards.Cause{})
	return more
}

// updateIdentity gives the client its identity under the given rules, so that its next locks are
// protected from other identities. The caller holds requestMu.
func (c *Conn) updateIdentity(rules *access.Rules) {
	client, owner := c.principal.clientIn(rules), c.Owner()
	if client == nil || client.Name == owner.Identity {
		return
	}
	if c.client != nil && !c.reached(closed) {
		c.client = c.server.clients.rename(c.client, client.Name, c.number, c.server.Env.Now())
	}
	c.formerOwners = append(c.formerOwners, owner)
	c.setOwner(owner.Client, client.Name)
}

// IdentifyEarlyClients applies the first access rules to connections from before the node's start.
// It closes those whose hello would have failed. They reconnect and get the proper answer.
func (s *Server) IdentifyEarlyClients() {
	for _, c := range s.Conns.list() {
		c.requestMu.Lock()
		identity, known := c.principal.identity(c.options().Access)
		switch old := c.client; {
		case c.reached(closed), known && identity == c.Owner().Identity:
		case known && old == nil:
			c.setOwner("", identity)
		case known && c.register(c.Owner().Client, identity, c.number):
			s.clients.close(old, c.number, s.Env.Now())
		default:
			c.drain()
		}
		c.requestMu.Unlock()
	}
}
