package admission

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/arrivals"
	"github.com/caddylock/caddylock/replication/access"
)

// Gate counts connections and chooses which to evict. The zero value is ready to use. A Gate and
// its slots are safe for concurrent use.
type Gate struct {
	mu sync.Mutex
	// open is the number of slots in use.
	open int
	// pending and unauthorized hold the slots that can be evicted.
	pending, unauthorized arrivals.Queue[*Slot]
	// byIdentity counts the authorized slots of each identity, and authorized is their sum.
	byIdentity map[string]int
	authorized int
	// dropped counts rejected and evicted connections.
	dropped atomic.Uint64
}

// Slot represents one connection in a Gate. The gate's mutex guards its fields.
type Slot struct {
	gate *Gate
	// network is the client's source network, or empty if eviction ignores networks.
	network string
	// limit is the slot limit that the connection was admitted under. It never changes.
	limit int
	// evict closes the connection. It must not block.
	evict func()
	// queue is the gate's pending or unauthorized queue, and place is the slot's entry in it. Both
	// are nil if the slot cannot be evicted.
	place *arrivals.Place[*Slot]
	queue *arrivals.Queue[*Slot]
	// identity is valid while authorized is true.
	identity   string
	authorized bool
	evicted    bool
}

// AdmitPending returns a pending slot for conn, or nil if limit slots are in use. A full gate also
// evicts a connection, so that the next client finds a free slot.
func (g *Gate) AdmitPending(conn net.Conn, network string, limit int) *Slot {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.take(conn, limit)
	if s != nil {
		s.network = network
		s.enqueue(&g.pending)
	}
	return s
}

// Admit is like AdmitPending for a connection that goes straight to the node. The slot cannot be
// evicted until the node calls MarkEvictable.
func (g *Gate) Admit(conn net.Conn, limit int) *Slot {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.take(conn, limit)
}

// Dropped returns the number of connections that the gate has rejected or evicted.
func (g *Gate) Dropped() uint64 { return g.dropped.Load() }

// Counts returns the number of slots in use, and how many of them are evictable and authorized.
func (g *Gate) Counts() (open, evictable, authorized int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.open, g.pending.Len() + g.unauthorized.Len(), g.authorized
}

func (g *Gate) take(conn net.Conn, limit int) *Slot {
	if g.open >= limit {
		g.dropped.Add(1)
		g.evictOldest()
		return nil
	}
	g.open++
	return &Slot{gate: g, limit: limit, evict: func() { _ = conn.Close() }}
}

// evictOldest evicts an unauthorized connection, or else a pending one. The slot stays in use until
// its handler releases it, because the descriptor may be open until then.
func (g *Gate) evictOldest() {
	s, ok := g.unauthorized.Next()
	if !ok {
		s, ok = g.pending.Next()
	}
	if !ok {
		return
	}
	s.detach()
	s.evicted = true
	g.dropped.Add(1)
	s.evict()
}

// MarkEvictable marks the slot as pending or unauthorized. To evict the connection, the gate calls
// evict, which must not block. MarkEvictable implements replication.Gated.
func (s *Slot) MarkEvictable(network string, unauthorized bool, evict func()) {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	s.detach()
	if s.evicted {
		evict()
		return
	}
	s.network, s.evict = network, evict
	if unauthorized {
		s.enqueue(&s.gate.unauthorized)
	} else {
		s.enqueue(&s.gate.pending)
	}
}

// enqueue makes the slot evictable. The caller holds the gate's mutex.
func (s *Slot) enqueue(queue *arrivals.Queue[*Slot]) {
	if s.gate.pending.Len()+s.gate.unauthorized.Len() >= max(1, s.limit/2) {
		s.gate.evictOldest()
	}
	s.queue, s.place = queue, queue.Add(s.network, s)
}

// Admit marks the slot as authorized for identity, which protects it from eviction. If fair is set
// and the identity has used up its fair share, Admit changes nothing and returns false. It
// implements replication.Gated.
func (s *Slot) Admit(identity string, fair bool) (ok bool) {
	g := s.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.authorized && s.identity == identity {
		return true
	}
	if own := int64(g.byIdentity[identity]); fair && own >= access.FairShare(own+int64(s.limit-g.authorized)) {
		return false
	}
	s.detach()
	if g.byIdentity == nil {
		g.byIdentity = make(map[string]int)
	}
	s.authorized, s.identity = true, identity
	g.byIdentity[identity]++
	g.authorized++
	return true
}

// Evicted reports whether the gate has evicted the connection.
func (s *Slot) Evicted() bool {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	return s.evicted
}

// Limit returns the slot limit that the connection was admitted under.
func (s *Slot) Limit() int { return s.limit }

// Release frees the slot. Call it exactly once.
func (s *Slot) Release() {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	s.detach()
	s.gate.open--
}

// detach removes the slot from its queue or its identity's count. The caller holds the gate's
// mutex.
func (s *Slot) detach() {
	if s.place != nil {
		s.queue.Remove(s.place)
		s.queue, s.place = nil, nil
	}
	if s.authorized {
		s.authorized = false
		s.gate.authorized--
		if s.gate.byIdentity[s.identity]--; s.gate.byIdentity[s.identity] == 0 {
			delete(s.gate.byIdentity, s.identity)
		}
	}
}
