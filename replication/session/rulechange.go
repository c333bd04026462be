package session

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/audit"
	"github.com/caddylock/caddylock/replication/auth"
	"github.com/caddylock/caddylock/replication/revocation"
	"github.com/caddylock/caddylock/replication/shards"
)

// policy identifies one version of the access rules and revocation lists.
type policy struct {
	rules   *access.Rules
	revoked *revocation.Lists
}

// ApplyRules applies the current access rules and revocation lists to the open connections. After
// it returns, no denied waiter is granted a key. Locks already held last until their leases end.
func (s *Server) ApplyRules() {
	s.reviewMu.Lock()
	defer s.reviewMu.Unlock()
	for _, c := range s.Conns.List() {
		c.review()
	}
}

func (c *Conn) review() {
	o := c.options()
	current := policy{o.Access, o.Revoked}
	if current == c.reviewed {
		return
	}
	c.requestMu.Lock()
	defer c.requestMu.Unlock()
	if o.Access != nil {
		c.updateIdentity(o.Access) // The new quotas must apply to the next request.
	}
	identity, authorized := c.principal.HasAnyRight(o)
	c.identified = c.identified || identity != "" && c.greeting != helloRejected
	c.server.Conns.Reclassify(&c.entry, identity, c.identified, authorized)
	done := true
	if current != (policy{}) && c.everQueued {
		now := c.server.Env.Now()
		for i := range shards.Count {
			done = c.reviewWaiters(c.server.Shards.At(i), now) && done
		}
	}
	if done { // Otherwise housekeeping tries again, so that the denials are not late.
		c.reviewed = current
	}
}

// reviewWaiters removes the connection's denied waiters from one shard. It returns false if the
// shard may not decide, and has to do that before its next decision.
func (c *Conn) reviewWaiters(s *shards.Shard, now lockcore.Instant) (done bool) {
	for {
		if _, ok := s.Lock(now); !ok {
			break
		}
		more := c.denyWaiters(s, &c.principal)
		if s.Commit(nil, shards.Cause{}); !more {
			return true
		}
	}
	defer s.Unlock()
	if !s.Table.Waits(c) {
		return true
	}
	principal := c.principal // A copy, because the shard cannot take requestMu.
	s.Defer(c, func() {
		for c.denyWaiters(s, &principal) {
		}
	})
	return false
}

// denyWaiters removes one batch of denied waiters from a locked shard, and reports whether more
// remain.
func (c *Conn) denyWaiters(s *shards.Shard, p *auth.Principal) (more bool) {
	// No lease may expire first, because that could pass the key to a denied waiter.
	const beforeAllDeadlines lockcore.Instant = 0
	o := c.options()
	effects, more := s.Table.Deny(beforeAllDeadlines, c, func(key []byte) bool { return !p.May(o, wire.OpAcquire, key) })
	for i := range effects {
		if e := &effects[i]; e.Refusal == lockcore.Denied && e.Conn == lockcore.Conn(c) {
			c.reportDenial(p, &wire.Request{Op: wire.OpAcquire, Key: e.Key}, audit.DeniedRight, "")
			if p.Revoked(o.Revoked) {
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
	client, owner := c.principal.Client(rules), c.Owner()
	if client == nil || client.Name == owner.Identity {
		return
	}
	if c.client != nil && !c.reached(closed) {
		c.client = c.server.clients.Rename(c.client, client.Name, c.number, c.server.Env.Now())
	}
	c.formerOwners = append(c.formerOwners, owner)
	c.setOwner(owner.Client, client.Name)
}

// IdentifyEarlyClients applies the first access rules to connections from before the node's start.
// It closes those whose hello would have failed. They reconnect and get the proper answer.
func (s *Server) IdentifyEarlyClients() {
	for _, c := range s.Conns.List() {
		c.requestMu.Lock()
		identity, known := c.principal.Identity(c.options().Access)
		switch old := c.client; {
		case c.reached(closed), known && identity == c.Owner().Identity:
		case known && old == nil:
			c.setOwner("", identity)
		case known && c.register(c.Owner().Client, identity, c.number):
			s.clients.Close(old, c.number, s.Env.Now())
		default:
			c.drain()
		}
		c.requestMu.Unlock()
	}
}
