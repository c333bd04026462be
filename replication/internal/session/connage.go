package session

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// age tracks a connection against max_connection_age.
type age struct {
	openedAt lockcore.Instant
	// jitter, from 0 to 1, keeps connections that opened together from closing together.
	jitter float64
	// askedAt is when the client was asked to reconnect, or 0.
	askedAt lockcore.Instant
}

// exceeds reports whether the connection has reached its limit, which is between 80% and 100% of
// maxAge. The time before since is ignored.
func (a *age) exceeds(now, since lockcore.Instant, maxAge time.Duration) bool {
	return maxAge > 0 && now.Since(max(a.openedAt, since)) >= time.Duration(float64(maxAge)*(0.8+0.2*a.jitter))
}

// ResetConnAges counts the age of all connections from now. Call it before max_connection_age
// changes, which would otherwise close most of them at once.
func (s *Server) ResetConnAges() { s.agesSince.Store(int64(s.Env.Now())) }

// replaceIfOld asks the client to reconnect if the connection is too old, its certificate has
// expired, or its CA was removed. It closes the connection once that is idle, or after the client timeout.
func (c *Conn) replaceIfOld(now lockcore.Instant, wall time.Time) {
	s, o := c.server, c.options()
	switch a := &c.age; {
	case a.askedAt == 0:
		isOld := a.exceeds(now, lockcore.Instant(s.agesSince.Load()), o.MaxConnectionAge)
		_, lostCA := c.principal.caRemoved()
		if isOld || lostCA || c.principal.certificateExpired(wall) {
			a.askedAt = now
			s.Conns.markClosing(&c.entry)
			c.expectMove()
			c.notify(&wire.Reply{Kind: wire.KindMoved, Addr: []byte("-"), Generation: s.helloReply(0).Generation})
		}
	case a.askedAt.Add(o.ClientTimeout) <= now:
		c.expectMove()
		c.drain()
	case max(a.askedAt, c.lastReadAt()).Add(HousekeepingInterval) <= now && c.bufferedBytes() == 0 && !c.hasWaiters():
		c.drain()
	}
}
