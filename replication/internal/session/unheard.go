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

// noteHello reports the first client after a silence in which a lease has expired.
func (c *Conn) noteHello(now lockcore.Instant) {
	if c.supervised {
		return
	}

	c.isRemoteClient.Store(true)
	heard := lockcore.Instant(c.server.heardAt.Swap(int64(now)))
	o := c.options()
	if c.server.Shards.ExpiredAt() > heard && now.Since(heard) > o.LeaseFloor(o.MaxLease) {
		c.server.ClientsReturned()
	}
}

// noteHeard counts the connection's last read as a sign that clients reach the node.
func (c *Conn) noteHeard() {
	read := int64(c.lastReadAt())
	if c.isRemoteClient.Load() && read > c.server.heardAt.Load() {
		c.server.heardAt.Store(read)
	}
}

var _ lockcore.Unheard = (*Conn)(nil)
