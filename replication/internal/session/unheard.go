package session

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// keepaliveTime is the time in which TCP keepalive ends an idle connection to a client that has vanished. The
// probes take 150 seconds, and the kernel's timers can be late. Quicker probes would also end the connections
// of living clients in a short outage.
//
// Reliance: Caddy's listeners keep Go's default keepalive. See TestKeepaliveEndsAVanishedPlainWaiter.
const keepaliveTime = 160 * time.Second

// Unheard implements [lockcore.Unheard]. A client can also be cut off later than the peer. Clients ping three
// times per timeout, so a live one is never silent for half of it. After the whole timeout, housekeeping closes
// the connection.
//
// A plain client sends no pings. But if its connection outlasts the cut by keepaliveTime, its machine has
// answered a probe. Closing the connection instead would end all long waits for as long as a standby has no power.
func (c *Conn) Unheard() bool {
	cutOffAt := c.server.State.CutOffAt()
	if cutOffAt == 0 || c.supervised {
		return false
	}

	heard := c.lastReadAt()
	if !c.knowsPings.Load() {
		return heard < cutOffAt && c.server.Env.Now().Since(cutOffAt) < keepaliveTime
	}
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
