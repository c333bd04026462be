package session

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// HousekeepingInterval is how often Housekeep must be called.
const HousekeepingInterval = time.Second

// Housekeep retires expired access tokens, closes dead and old connections, and frees idle memory.
// Calls must not overlap.
func (s *Server) Housekeep() {
	s.tokenExpiry.housekeep(s.Env)
	now, wall := s.Env.Now(), s.Env.Wall()
	s.clients.prune(now)
	s.ApplyRules()
	for _, c := range s.Conns.list() {
		c.out.Housekeep(now)
		c.closeIfSilent(now)
		c.replaceIfOld(now, wall)
	}
}

// errSilent is worded for a person who types the protocol by hand.
const errSilent wire.Malformed = "nothing was heard for too long while an acquire waited; send P every 5 seconds"

// closeIfSilent closes a connection that waits for a lock but has stopped sending pings.
func (c *Conn) closeIfSilent(now lockcore.Instant) {
	if c.lastReadAt().Add(c.options().ClientTimeout) <= now && !c.aborted.Load() && c.hasWaiters() {
		c.fence(now) // First, so that no grant follows the error.
		c.fatalReply(errSilent)
		c.drain()
	}
}

func (c *Conn) hasWaiters() bool {
	if !c.mayHaveWaiters.Swap(false) || !c.server.Shards.HasWaiters(c) {
		return false
	}
	c.mayHaveWaiters.Store(true)
	return true
}
