package replication

import (
	"crypto/sha256"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
)

// Certified is implemented by a connection whose client may have shown a certificate
// that TLS has verified. [Node.Serve] asks for it once.
type Certified interface {
	// ClientCertificate returns nil for none.
	ClientCertificate() access.Certificate
}

// permission is what a client may do. It is guarded by Conn.busy.
type permission struct {
	// credentials are what the client has shown; the certificate stays.
	credentials access.Credentials
	// client is whose credentials they are by rules.
	client *access.Client
	rules  *access.Rules
	// followed are the rules by which the connection's owner was named last, see followRules.
	// While they are the ones that count, so is client.
	followed *access.Rules
	// reviewed are the rules by which the acquires that wait were looked at last. It is
	// guarded by Node.reviewing.
	reviewed *access.Rules
	revoking
}

// by returns whose credentials they are by the rules that count now.
func (p *permission) by(rules *access.Rules) *access.Client {
	if p.rules != rules {
		p.rules, p.client = rules, rules.Identify(&p.credentials)
	}
	return p.client
}

// rightsFor returns the rights of which a request needs one.
func rightsFor(op wire.Op) access.Right {
	switch op {
	case wire.OpAcquire:
		return access.Acquire
	case wire.OpRelease, wire.OpKeep:
		return access.Acquire | access.Release
	default:
		return access.Query
	}
}

// may reports whether the client is allowed a request about a key. To cancel is always
// allowed: it is about what the client has begun itself.
func (c *Conn) may(op wire.Op, key []byte) bool {
	o := c.node.options.Load()
	switch {
	case op == wire.OpCancel:
		return true
	case c.permission.isRevoked(o.Revoked):
		return false
	}
	if o.Access == nil {
		return true
	}
	c.followRules(o.Access)
	return c.permission.client.May(rightsFor(op), key)
}

// identity is what the rules call the client; empty without rules, and if they have no
// name for it. known is false if its access token is not one of theirs.
func (c *Conn) identity() (name string, known bool) {
	rules := c.node.options.Load().Access
	if rules == nil {
		return "", true
	}
	client := c.permission.by(rules)
	if client == nil {
		return "", false
	}
	return client.Name, true
}

// identifyAnew is for a connection that came before the node had its rules, and has done nothing
// yet but introduce itself. One whose access token they do not know comes again, and is told.
func (c *Conn) identifyAnew() {
	c.busy.Lock()
	defer c.busy.Unlock()
	identity, known := c.identity()
	before := c.client
	switch {
	case c.gone.Load() || known && identity == c.owner.Identity:
	case !known:
		c.finish()
	case before == nil:
		c.setOwner(&lockcore.Owner{Addr: c.addr, Identity: identity})
	default:
		id := []byte(c.owner.Client)
		if !c.name(id, c.number, identity) {
			c.client = before
			c.finish()
			return
		}
		c.node.clients.close(before, c.number, c.node.now())
	}
}

// showToken takes in the access token of a hello. Only its hash is kept.
func (c *Conn) showToken(token []byte) {
	c.permission.credentials.Token, c.permission.rules, c.permission.followed = nil, nil, nil
	if len(token) > 0 {
		sum := sha256.Sum256(token)
		c.permission.credentials.Token = &sum
	}
}

// review holds what waits against the rules that count now. A change of them ends with it, so that
// a client that they deny is granted nothing any more. A shard that does not decide then catches up
// before its next decision. The sweep repeats the review, so that the denials are not late.
func (n *Node) review() {
	n.reviewing.Lock()
	defer n.reviewing.Unlock()
	for _, c := range n.conns.list() {
		c.review(n.now())
	}
}

// review has the connection stand where the rules that count now put it, and ends the acquires
// that wait although they deny them. What the client holds, it has until the lease ends.
func (c *Conn) review(now lockcore.Instant) {
	o := c.node.options.Load()
	rules := o.Access
	if rules == c.permission.reviewed && o.Revoked == c.permission.reviewedLists {
		return
	}
	c.busy.Lock()
	defer c.busy.Unlock()
	if rules != nil {
		c.followRules(rules) // Its quotas count before it asks for anything.
	}
	c.standAnew()
	all := true
	if (rules != nil || o.Revoked != nil) && c.waited {
		for i := range c.node.shards {
			all = c.reviewIn(&c.node.shards[i], now) && all
		}
	}
	if all {
		c.permission.reviewed, c.permission.reviewedLists = rules, o.Revoked
	}
}

// reviewIn ends the connection's denied waiters in one shard, or has the shard do it later. It is
// called with busy held.
func (c *Conn) reviewIn(s *shard, now lockcore.Instant) (done bool) {
	for more := true; more; {
		if _, ok := s.lock(now); !ok {
			waits := s.postponeReview(c)
			s.mu.Unlock()
			return !waits
		}
		var denied []lockcore.Effect
		denied, more = s.denyWaiters(c, &c.permission)
		s.unlock(denied, nil)
	}
	return true
}

// postponeReview reports whether the connection has waiters in the shard, and notes it for
// reviewPostponed if so. It is called with busy and the mutex held.
func (s *shard) postponeReview(c *Conn) (waits bool) {
	if !s.table.Waits(c) {
		return false
	}
	if s.unreviewed == nil {
		s.unreviewed = make(map[*Conn]*permission)
	}
	s.unreviewed[c] = &permission{credentials: c.permission.credentials}
	return true
}

// reviewPostponed applies the rules that changed while the shard did not decide. It is called with
// the mutex held.
func (s *shard) reviewPostponed() {
	for c, p := range s.unreviewed {
		for more := true; more; {
			var denied []lockcore.Effect
			denied, more = s.denyWaiters(c, p)
			s.handOut(denied, nil)
		}
	}
	s.unreviewed = nil
}

// beforeAllDeadlines is an instant at which nothing in a table is due.
const beforeAllDeadlines lockcore.Instant = 0

// denyWaiters ends a batch of the connection's waiters that the rules deny. It lets no lease end
// first, because that could pass the key to one of them. It is called with the mutex held.
func (s *shard) denyWaiters(c *Conn, p *permission) (denied []lockcore.Effect, more bool) {
	o := s.node.options.Load()
	denied, more = s.table.Deny(beforeAllDeadlines, c, func(key []byte) bool {
		return p.isRevoked(o.Revoked) || o.Access != nil && !p.by(o.Access).May(access.Acquire, key)
	})
	for i := range denied {
		if e := &denied[i]; e.Refusal == lockcore.Denied && e.Conn == lockcore.Conn(c) {
			s.node.noteDenialOf(c.seen.Load(), p, &wire.Request{Op: wire.OpAcquire, Key: e.Key}, DeniedRight, "")
			if p.revoked != nil {
				e.Refusal = lockcore.Revoked
			}
		}
	}
	return denied, more
}
