package session

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Reliance: Caddy's listeners keep Go's default keepalive. See TestKeepaliveEndsAVanishedPlainWaiter.
const (
	// probeInterval is how long a connection is idle before TCP keepalive probes the client's machine.
	probeInterval = 15 * time.Second
	// keepaliveTime is the time in which TCP keepalive ends an idle connection to a client that has vanished. The
	// probes take 150 seconds, and the kernel's timers can be late. Quicker probes would also end the connections
	// of living clients in a short outage.
	keepaliveTime = 160 * time.Second
)

// relinkTime is how long peers may need to link and merge, once a dial that the partition swallowed has ended.
const relinkTime = 3 * time.Second

// Unheard implements [lockcore.Unheard]. A client can also be cut off later than the peer. Clients ping three
// times per timeout, so a live one is never silent for half of it. After the whole timeout, housekeeping closes
// the connection.
//
// A plain client sends no pings, but its machine answers keepalive probes. Closing the connection instead would
// end all long waits for as long as a standby has no power.
func (c *Conn) Unheard() bool {
	cutOffAt := c.server.State.CutOffAt()
	if cutOffAt == 0 || c.supervised {
		return false
	}

	now, heard := c.server.Env.Now(), c.lastReadAt()
	if !c.knowsPings.Load() {
		return heard < cutOffAt && !c.answersProbes(now.Since(cutOffAt))
	}
	return heard < cutOffAt || now.Since(heard) > c.options().ClientTimeout/2
}

// answersProbes reports whether keepalive shows that the client's machine is on this node's side of the cut.
// Where the system does not tell the age of the last answer, only a connection that outlasts all probes does.
//
// A fresh answer does not count yet. The network may just have healed, and the holder's renewals on the other
// side must be merged first. An old answer no longer counts, because the machine has missed the next probe.
func (c *Conn) answersProbes(sinceCut time.Duration) bool {
	if sinceCut >= keepaliveTime {
		return true
	}

	age, known := c.socket.SinceAck()
	isFresh := age < c.options().FailureTimeout+relinkTime
	return known && age < sinceCut && !isFresh && age <= probeInterval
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
