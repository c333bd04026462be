package session

import "github.com/caddylock/caddylock/lockcore"

// Unheard implements [lockcore.Unheard]. A client can also be cut off later than the peer. Clients ping three
// times per timeout, so a live one is never silent for half of it. After the whole timeout, housekeeping closes
// the connection.
func (c *Conn) Unheard() bool {
	cutOffAt := c.server.State.CutOffAt()
	if cutOffAt == 0 || c.supervised {
		return false
	}

	heard := c.lastReadAt()
	return heard < cutOffAt || c.server.Env.Now().Since(heard) > c.options().ClientTimeout/2
}

var _ lockcore.Unheard = (*Conn)(nil)
