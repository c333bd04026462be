package session

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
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

// Admit counts a connection against its identity, and reports whether that is within its limit. At
// the limit it may return a silent connection of the identity, which the caller must close. A
// client that reconnects would otherwise be kept out by its own dead connection.
func (cs *Conns) Admit(e *Entry, identity string, now lockcore.Instant) (evicted *Conn, ok bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	g, o := cs.groupOf(identity), cs.env.Options()
	if e.closing || e.group == g {
		return evicted, true
	}
	atLimit := func() bool { return o.Access != nil && g.conns.Len() >= cs.allowance(identity, g, o).Limit }
	if atLimit() {
		// Clients ping three times per timeout, so a live one is never silent for half of it.
		evicted = cs.evictSilent(g, now, o.ClientTimeout/2)
	}
	if atLimit() || !e.gate.Admit(identity, o.Access != nil) {
		return evicted, false
	}
	cs.addToGroup(e, g)
	return evicted, true
}

func (cs *Conns) evictSilent(g *group, now lockcore.Instant, silence time.Duration) (evicted *Conn) {
	for range min(g.conns.Len(), maxSilenceChecks) {
		e := g.conns.Front().Value.(*Entry)
		if e.conn.LastRead().Add(silence) <= now {
			cs.markClosing(e)
			return e.conn
		}
		g.conns.MoveToBack(e.inGroup) // The next search continues with the others.
	}
	return evicted
}

// CountRejection notes that a connection was closed because of its identity's limit.
func (cs *Conns) CountRejection(identity string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.groupOf(identity).rejected++
}

func (cs *Conns) groupOf(identity string) *group {
	if cs.byIdentity[identity] == nil {
		cs.byIdentity[identity] = new(group)
	}
	return cs.byIdentity[identity]
}

func (cs *Conns) addToGroup(e *Entry, g *group) {
	cs.unlink(e)
	e.group, e.inGroup = g, g.conns.PushBack(e)
	cs.admitted++
}

// Allowance returns how many connections an identity has and may have under the access rules.
func (cs *Conns) Allowance(identity string) quota.Allowance {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.allowance(identity, cmp.Or(cs.byIdentity[identity], new(group)), cs.env.Options())
}

func (cs *Conns) allowance(identity string, g *group, o *config.Options) quota.Allowance {
	own, free := int64(g.conns.Len()), min(int64(o.MaxConnections-cs.admitted), cs.memory.FreeConns())
	return quota.NewAllowance(own, access.FairShare(own+free), int64(o.Access.QuotaOf(identity).MaxConnections), g.rejected)
}

// Identities returns the identities that have had a connection.
func (cs *Conns) Identities() []string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Collect(maps.Keys(cs.byIdentity))
}
