package session

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// HousekeepingInterval is how often Housekeep must be called.
const HousekeepingInterval = time.Second

// Housekeep retires expired access tokens, closes dead and old connections, and frees idle memory.
// Calls must not overlap.
func (s *Server) Housekeep() {
	s.watchObstacle()
	s.tokenExpiry.housekeep(s.Env)
	now, wall := s.Env.Now(), s.Env.Wall()
	s.clients.prune(now)
	s.ApplyRules()
	for _, c := range s.Conns.list() {
		c.out.Housekeep(now)
		c.noteHeard()
		c.closeIfSilent(now)
		c.closeIfOfferIgnored(now)
		c.replaceIfOld(now, wall)
	}
}

// Supervised is implemented by a connection that may end by itself when its client dies. Such a
// client need not ping.
type Supervised interface {
	// IsSupervised is called once.
	IsSupervised() bool
}

// errSilent is worded for a person who types the protocol by hand.
const errSilent wire.Malformed = "nothing was heard for too long while an acquire waited; send P every 5 seconds"

// closeIfSilent closes a connection that waits for a lock but has stopped sending pings. It leaves a plain
// client to TCP keepalive.
func (c *Conn) closeIfSilent(now lockcore.Instant) {
	if c.supervised || !c.knowsPings.Load() {
		return
	}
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

const (
	// ExpiryNotice is how long before an access token expires the warnings begin. They continue
	// until the token is removed from the rules.
	ExpiryNotice     = 14 * 24 * time.Hour
	reminderInterval = 24 * time.Hour
)

// expiryWatch retires expired access tokens and warns about them. The zero value is ready.
type expiryWatch struct {
	warnedRules *access.Rules
	warnedAt    lockcore.Instant
}

// housekeep removes the expired tokens from the current rules. Open connections see that like a
// reload.
func (t *expiryWatch) housekeep(e *env.Env) {
	now, wall := e.Now(), e.Wall()
	e.UpdateOptions(func(o *config.Options) { o.Access = o.Access.At(wall) })
	rules := e.Options().Access
	if rules == t.warnedRules && now.Since(t.warnedAt) < reminderInterval {
		return
	}
	t.warnedRules, t.warnedAt = rules, now
	for _, token := range rules.TokenExpiries(time.Time{}, wall.Add(ExpiryNotice)) {
		log := e.Log().With(zap.String("identity", token.Identity), zap.String("until", token.End.Format(time.RFC3339)))
		if wall.Before(token.End) {
			log.Warn("an access token expires soon: give its client a new one", zap.String("event", "access-token-ends"))
		} else {
			log.Warn("an access token has expired: requests that use it are denied", zap.String("event", "access-token-ended"))
		}
	}
}
