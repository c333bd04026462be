package session

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// group holds the admitted connections of one identity. The access rules bound the number of groups.
type group struct {
	conns    list.List
	rejected uint64
}

// maxSilenceChecks bounds the search for a silent connection.
const maxSilenceChecks = 16

// admit counts a connection against its identity, and reports whether that is within its limit. At
// the limit it may return a silent connection of the identity, which the caller must close. A
// client that reconnects would otherwise be kept out by its own dead connection.
func (r *Registry) admit(e *entry, identity string, now lockcore.Instant) (evicted *Conn, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g, o := r.groupOf(identity), r.env.Options()
	if e.closing || e.group == g {
		return evicted, true
	}
	atLimit := func() bool { return o.Access != nil && g.conns.Len() >= r.allowance(identity, g, o).Limit }
	if atLimit() {
		// Clients ping three times per timeout, so a live one is never silent for half of it. A plain
		// client may be, but its silence must not keep the others out.
		evicted = r.evictSilent(g, now, o.ClientTimeout/2)
	}
	if atLimit() || !e.gate.Admit(identity, o.Access != nil) {
		return evicted, false
	}
	r.addToGroup(e, g)
	return evicted, true
}

func (r *Registry) evictSilent(g *group, now lockcore.Instant, silence time.Duration) (evicted *Conn) {
	for range min(g.conns.Len(), maxSilenceChecks) {
		e := g.conns.Front().Value.(*entry)
		if !e.conn.supervised && e.conn.lastReadAt().Add(silence) <= now {
			r.markClosingLocked(e)
			return e.conn
		}
		g.conns.MoveToBack(e.inGroup) // The next search continues with the others.
	}
	return evicted
}

// countRejection notes that a connection was closed because of its identity's limit.
func (r *Registry) countRejection(identity string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.groupOf(identity).rejected++
}

func (r *Registry) groupOf(identity string) *group {
	if r.byIdentity[identity] == nil {
		r.byIdentity[identity] = new(group)
	}
	return r.byIdentity[identity]
}

func (r *Registry) addToGroup(e *entry, g *group) {
	r.unlink(e)
	e.group, e.inGroup = g, g.conns.PushBack(e)
	r.admitted++
}

// Allowance returns how many connections an identity has and may have under the access rules.
func (r *Registry) Allowance(identity string) quota.Allowance {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.allowance(identity, cmp.Or(r.byIdentity[identity], new(group)), r.env.Options())
}

func (r *Registry) allowance(identity string, g *group, o *config.Options) quota.Allowance {
	own, free := int64(g.conns.Len()), min(int64(maxConns(o, r.supervised)-r.admitted), r.memory.FreeConns())
	return quota.NewAllowance(own, access.FairShare(own+free), int64(o.Access.QuotaOf(identity).MaxConnections), g.rejected)
}

// Identities returns the identities that have had a connection.
func (r *Registry) Identities() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.byIdentity))
}

// admit classifies the connection by its credentials. It returns false if the client's identity has
// reached its connection limit.
func (c *Conn) admit(now lockcore.Instant) bool {
	identity, authorized := c.principal.hasAnyRight(c.options())
	if !authorized {
		c.server.Conns.markUnauthorized(&c.entry)
		c.identified = true
		return true
	}
	evicted, ok := c.server.Conns.admit(&c.entry, identity, now)
	if evicted != nil {
		c.server.Env.ClientLog().Warn("identity reached its connection limit: closed one of its silent connections",
			zap.String("event", "silent-connection-replaced"), zap.String("identity", identity), zap.String("client_addr", evicted.addr),
			logline.ClientName(evicted.Owner().Client))
		evicted.drain()
	}
	c.identified = ok
	return ok
}

// admitByCertificate admits a client before its first request if its certificate names it.
func (c *Conn) admitByCertificate() {
	c.requestMu.Lock() // Housekeeping can already see the connection.
	defer c.requestMu.Unlock()
	if identity, _ := c.principal.hasAnyRight(c.options()); identity != "" {
		c.admit(c.lastReadAt())
	}
}

// refuseAdmission answers a request after admit has failed. The caller ends the connection.
func (c *Conn) refuseAdmission(r *wire.Request) {
	s := c.server
	identity, _ := c.principal.identity(c.options().Access)
	s.Conns.countRejection(identity)
	s.Env.ClientLog().With(s.Conns.Summary().Fields()...).Warn("identity reached its connection limit: rejected a connection",
		zap.String("event", "identity-connection-limit"), zap.String("identity", identity), zap.String("client_addr", c.addr),
		logline.ClientName(string(r.Client)))
	c.refuse(r, wire.CodeTooManyConns)
}
