package priority

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// The controller keeps shared locks away from old peers, whose release cannot read them:
//
//  1. While an old peer is known to be alive, the node accepts no new shared acquire.
//  2. An old peer's request for a copy waits until the tables have no shared holder or waiter.
//
// Shared locks can still arrive from a third node while an old peer receives a copy. Package logship
// closes the link then, and the peer's next request waits here.
//
// A shared holder's or waiter's entry has a flag in its kind, and ends with the limit. A peer is old if its
// heartbeats do not say that it reads those. Heartbeats also list the old peers that the sender hears. A peer
// that has sent none yet does not count, so restarting a node refuses nothing. Its heartbeat comes before its
// request for a copy, so no shared acquire can race with that request.
//
// While its request waits, an old peer is not in sync, so it gets no handoff. Afterwards it gets snapshots if
// the entries that it lacks include shared ones.
//
// When no node is active, nodes with shared locks take precedence. They tell the others that they already
// follow a node, and every release holds back then. An old node that cannot reach them follows its own rules,
// so these losses remain:
//
//   - If it is the only node left or the first to start, it becomes active with a stale copy or none. Of the
//     shared locks that a newer node has saved, it gets one holder for each key.
//   - If it is cut off, or the only newer node is paused, it becomes active too and may grant any held key.
//     If it wins the merge, the greatest token keeps each shared key, as an exclusive lock. The other holders
//     get "taken", and the rival logs shared-locks-lost.

// abilities returns what this node announces in its heartbeats.
func (c *Controller) abilities() engine.Abilities {
	if c.ActOld {
		return engine.Abilities{}
	}
	own := engine.OwnAbilities()
	for addr, a := range c.peerAbilities {
		if !a.ReadsShared {
			own.OldPeers = append(own.OldPeers, addr)
		}
	}
	slices.Sort(own.OldPeers)
	return own
}

// heardAbilities notes the abilities in a peer's heartbeat.
func (c *Controller) heardAbilities(l *link, a engine.Abilities) {
	// The peer may still remember the release that ran at this address before.
	a.OldPeers = slices.DeleteFunc(a.OldPeers, func(addr string) bool { return addr == c.config.Advertise })
	l.ReadsShared, l.SkipsFacts = a.ReadsShared, a.SkipsFacts
	c.peerAbilities[l.Addr()] = a
	c.updateSharedAllowed()
}

// forgetDead forgets the peers that are no longer live.
func (c *Controller) forgetDead() {
	maps.DeleteFunc(c.peerAbilities, func(addr string, _ engine.Abilities) bool { return !c.machine.Live(addr) })
	c.updateSharedAllowed()
}

func (c *Controller) updateSharedAllowed() {
	allowed := !c.ActOld
	for _, a := range c.peerAbilities {
		allowed = allowed && a.ReadsShared && !slices.ContainsFunc(a.OldPeers, c.isOld)
	}
	c.State.SetSharedAllowed(allowed)
}

// isOld reports whether a peer is alive and old. Its own word counts more than another node's.
func (c *Controller) isOld(addr string) bool {
	if a, ok := c.peerAbilities[addr]; ok {
		return !a.ReadsShared
	}
	for _, a := range c.peerAbilities {
		if slices.Contains(a.OldPeers, addr) {
			return true
		}
	}
	return false
}

// withholdsCopies reports whether this node has shared locks while an old peer is alive.
func (c *Controller) withholdsCopies() bool { return !c.State.SharedAllowed() && c.Shards.HasShared() }

// admitJoin reports whether the peer may have a copy now. If not, it stores the request in the link, and
// the caller tries again later.
//
// The peer's heartbeat precedes its request and has stopped new shared acquires. admitJoin takes each
// shard's mutex after that, so it also sees an acquire that was under way.
func (c *Controller) admitJoin(l *link, join oplog.JoinFrame) bool {
	waited := l.withheld != nil
	if l.ReadsShared || !c.Shards.HasShared() {
		if l.withheld = nil; waited {
			c.Env.Log().Info("the shared locks have ended: a peer of an older release may have a copy",
				zap.String("event", "copy-allowed"), zap.String("peer", l.Addr()))
		}
		return true
	}
	if l.withheld = &join; !waited {
		c.Env.Log().Warn("a peer of an older release gets no copy while there are shared locks: upgrade it",
			zap.String("event", "copy-withheld"), zap.String("peer", l.Addr()))
	}
	return false
}
