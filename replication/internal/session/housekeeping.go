package session

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// HousekeepingInterval is how often Housekeep must be called.
const HousekeepingInterval = time.Second

// Housekeep closes dead and old connections and frees idle memory. Calls must not overlap.
func (s *Server) Housekeep() {
	now, wall := s.Env.Now(), s.Env.Wall()
	s.clients.Prune(now)
	s.ApplyRules()
	for _, c := range s.Conns.List() {
		c.out.Housekeep(now)
		c.closeIfSilent(now)
		c.replaceIfOld(now, wall)
	}
}

// errSilent is worded for a person who types the protocol by hand.
const errSilent wire.Malformed = "nothing was heard for too long while an acquire waited; send P every 5 seconds"

// closeIfSilent closes a connection that waits for a lock but has stopped sending pings.
func (c *Conn) closeIfSilent(now lockcore.Instant) {
	if c.LastRead().Add(c.options().ClientTimeout) <= now && !c.aborted.Load() && c.hasWaiters() {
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
