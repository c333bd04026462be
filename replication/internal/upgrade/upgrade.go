// Package upgrade keeps shared locks away from old peers, whose release cannot read them.
//
// # Invariants
//
//  1. While an old peer is known to be alive, the node accepts no new shared acquire.
//  2. An old peer's request for a copy waits until the tables have no shared holder or waiter.
//
// Shared locks can still arrive from a third node while an old peer receives a copy. Package logship
// closes the link then, and the peer's next request waits here.
//
// The caller serialises all methods.
package upgrade

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// Abilities go with every heartbeat. The JSON names are part of the peer protocol.
type Abilities struct {
	// ReadsShared reports whether the sender knows shared locks.
	ReadsShared bool `json:"ReadsShared,omitempty"`
	// OldPeers lists the old peers that the sender hears itself. It does not pass on reports of
	// other nodes, or they would outlive the peer.
	OldPeers []string `json:"OldPeers,omitempty"`
}

// Guard tracks which peers are old.
type Guard struct {
	env    *env.Env
	state  *service.State
	shards *shards.Set
	actOld bool
	// live has the last announcement of each live peer.
	live map[string]Abilities
}

// NewGuard returns a guard that knows no peers. With actOld, which is for tests, the node behaves
// like an old one.
func NewGuard(e *env.Env, state *service.State, set *shards.Set, actOld bool) *Guard {
	g := &Guard{env: e, state: state, shards: set, actOld: actOld, live: make(map[string]Abilities)}
	g.publish()
	return g
}

// Announcement returns this node's abilities.
func (g *Guard) Announcement() Abilities {
	if g.actOld {
		return Abilities{}
	}
	own := Abilities{ReadsShared: true}
	for addr, a := range g.live {
		if !a.ReadsShared {
			own.OldPeers = append(own.OldPeers, addr)
		}
	}
	slices.Sort(own.OldPeers)
	return own
}

// Heard notes the abilities in a peer's heartbeat.
func (g *Guard) Heard(l *logship.Link, a Abilities, self string) {
	// The peer may still remember the release that ran at this address before.
	a.OldPeers = slices.DeleteFunc(a.OldPeers, func(addr string) bool { return addr == self })
	l.ReadsShared, g.live[l.Addr()] = a.ReadsShared, a
	g.publish()
}

// ForgetDead forgets the peers that are no longer live.
func (g *Guard) ForgetDead(isLive func(addr string) bool) {
	maps.DeleteFunc(g.live, func(addr string, _ Abilities) bool { return !isLive(addr) })
	g.publish()
}

func (g *Guard) publish() {
	allowed := !g.actOld
	for _, a := range g.live {
		allowed = allowed && a.ReadsShared && !slices.ContainsFunc(a.OldPeers, g.Old)
	}
	g.state.SetSharedAllowed(allowed)
}

// Old reports whether a peer is alive and old. Its own word counts more than another node's.
func (g *Guard) Old(addr string) bool {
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

// Withholding reports whether this node has shared locks while an old peer is alive.
func (g *Guard) Withholding() bool { return !g.state.SharedAllowed() && g.shards.HasShared() }

// Request is a peer's request for a copy while it waits. It lasts as long as the link.
type Request struct {
	// Join is nil unless a request waits.
	Join *oplog.JoinFrame
}

// Admit reports whether the peer may have a copy now. If not, it stores the request in waiting, and
// the caller tries again later.
//
// The peer's heartbeat precedes its request and has stopped new shared acquires. Admit takes each
// shard's mutex after that, so it also sees an acquire that was under way.
func (g *Guard) Admit(l *logship.Link, join oplog.JoinFrame, waiting *Request) bool {
	waited := waiting.Join != nil
	if l.ReadsShared || !g.shards.HasShared() {
		if waiting.Join = nil; waited {
			g.env.Log().Info("the shared locks have ended: a peer of an older release may have a copy",
				zap.String("event", "copy-allowed"), zap.String("peer", l.Addr()))
		}
		return true
	}
	if waiting.Join = &join; !waited {
		g.env.Log().Warn("a peer of an older release gets no copy while there are shared locks: upgrade it",
			zap.String("event", "copy-withheld"), zap.String("peer", l.Addr()))
	}
	return false
}
