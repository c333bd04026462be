package priority

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// upgradeGuard keeps shared locks away from old peers, whose release cannot read them:
//
//  1. While an old peer is known to be alive, the node accepts no new shared acquire.
//  2. An old peer's request for a copy waits until the tables have no shared holder or waiter.
//
// Shared locks can still arrive from a third node while an old peer receives a copy. Package logship
// closes the link then, and the peer's next request waits here.
type upgradeGuard struct {
	env    *env.Env
	state  *service.State
	shards *shards.Set
	actOld bool
	// live has the last announcement of each live peer.
	live map[string]engine.Abilities
}

// newUpgradeGuard returns a guard that knows no peers. With actOld, which is for tests, the node behaves
// like an old one.
func newUpgradeGuard(e *env.Env, state *service.State, set *shards.Set, actOld bool) *upgradeGuard {
	g := &upgradeGuard{env: e, state: state, shards: set, actOld: actOld, live: make(map[string]engine.Abilities)}
	g.publish()
	return g
}

// announcement returns this node's abilities.
func (g *upgradeGuard) announcement() engine.Abilities {
	if g.actOld {
		return engine.Abilities{}
	}
	own := engine.Abilities{ReadsShared: true}
	for addr, a := range g.live {
		if !a.ReadsShared {
			own.OldPeers = append(own.OldPeers, addr)
		}
	}
	slices.Sort(own.OldPeers)
	return own
}

// heard notes the abilities in a peer's heartbeat.
func (g *upgradeGuard) heard(l *logship.Link, a engine.Abilities, self string) {
	// The peer may still remember the release that ran at this address before.
	a.OldPeers = slices.DeleteFunc(a.OldPeers, func(addr string) bool { return addr == self })
	l.ReadsShared, g.live[l.Addr()] = a.ReadsShared, a
	g.publish()
}

// forgetDead forgets the peers that are no longer live.
func (g *upgradeGuard) forgetDead(isLive func(addr string) bool) {
	maps.DeleteFunc(g.live, func(addr string, _ engine.Abilities) bool { return !isLive(addr) })
	g.publish()
}

func (g *upgradeGuard) publish() {
	allowed := !g.actOld
	for _, a := range g.live {
		allowed = allowed && a.ReadsShared && !slices.ContainsFunc(a.OldPeers, g.isOld)
	}
	g.state.SetSharedAllowed(allowed)
}

// isOld reports whether a peer is alive and old. Its own word counts more than another node's.
func (g *upgradeGuard) isOld(addr string) bool {
	if a, ok := g.live[addr]; ok {
		return !a.ReadsShared
	}
	for _, a := range g.live {
		if slices.Contains(a.OldPeers, addr) {
			return true
		}
	}
	return false
}

// withholding reports whether this node has shared locks while an old peer is alive.
func (g *upgradeGuard) withholding() bool { return !g.state.SharedAllowed() && g.shards.HasShared() }

// admit reports whether the peer may have a copy now. If not, it stores the request in the link, and
// the caller tries again later.
//
// The peer's heartbeat precedes its request and has stopped new shared acquires. admit takes each
// shard's mutex after that, so it also sees an acquire that was under way.
func (g *upgradeGuard) admit(l *link, join oplog.JoinFrame) bool {
	waited := l.withheld != nil
	if l.ReadsShared || !g.shards.HasShared() {
		if l.withheld = nil; waited {
			g.env.Log().Info("the shared locks have ended: a peer of an older release may have a copy",
				zap.String("event", "copy-allowed"), zap.String("peer", l.Addr()))
		}
		return true
	}
	if l.withheld = &join; !waited {
		g.env.Log().Warn("a peer of an older release gets no copy while there are shared locks: upgrade it",
			zap.String("event", "copy-withheld"), zap.String("peer", l.Addr()))
	}
	return false
}
