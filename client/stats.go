package client

import "sync/atomic"

// Stats holds a client's current state and its counters since [New].
type Stats struct {
	// Connections and Held are the current numbers of connections and of held locks.
	Connections, Held int
	// Active is the number of connected servers that report being active. More than one means a
	// partition, or servers that do not list each other as peers. Each of them then grants every
	// key. This client uses only one, but other clients may use another. A server that has
	// been silent since another took over does not count.
	Active int
	// Acquired and TimedOut count acquires. Released and Lost count locks. Released includes
	// releases by token.
	Acquired, TimedOut, Released, Lost uint64
	// Renewed and RenewalFailures count automatic renewals. A failed renewal is retried and does
	// not imply a lost lock.
	Renewed, RenewalFailures uint64
	// Refused and Unavailable count the operations that ended with ErrRefused and ErrUnavailable.
	Refused, Unavailable uint64
	// Dials counts connection attempts, DialFailures the failed and Connects the successful ones.
	Dials, DialFailures, Connects uint64
	// Moves counts changes of the active node. Redirects counts redirected requests.
	Moves, Redirects uint64
	// Strays counts grants that the client released at once because no acquire waited for them.
	Strays uint64
}

type counters struct {
	acquired, timedOut, released, lost atomic.Uint64
	renewed, renewalFailures           atomic.Uint64
	refused, unavailable               atomic.Uint64
	dials, dialFailures, connects      atomic.Uint64
	moves, redirects, strays           atomic.Uint64
}

// Stats returns the current statistics, for example to export them as metrics.
func (c *Client) Stats() Stats {
	n := &c.count
	connections, active := c.router.count()
	return Stats{
		Connections: connections, Held: c.locks.size(), Active: active,
		Acquired: n.acquired.Load(), TimedOut: n.timedOut.Load(),
		Released: n.released.Load(), Lost: n.lost.Load(),
		Renewed: n.renewed.Load(), RenewalFailures: n.renewalFailures.Load(),
		Refused: n.refused.Load(), Unavailable: n.unavailable.Load(),
		Dials: n.dials.Load(), DialFailures: n.dialFailures.Load(), Connects: n.connects.Load(),
		Moves: n.moves.Load(), Redirects: n.redirects.Load(), Strays: n.strays.Load(),
	}
}

// count returns the numbers of connected links and of active servers. It distinguishes servers by
// generation, because two addresses can lead to one server.
func (r *router) count() (connections, active int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	generations := make(map[uint64]bool)
	for _, l := range r.links() {
		if l.conn != nil {
			connections++
			if r.isStillActive(l.conn) {
				generations[l.conn.generation] = true
			}
		}
	}
	return connections, len(generations)
}
