package caddymodule

import (
	"net"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/arrivals"
)

// connections is the gate of the process. It outlives configurations, as
// connections do.
var connections gate

// gate counts connections, so that they stay below what the process has
// descriptors for. When descriptors run out, the accept loop of a listener ends
// for good, and no client is answered any more.
type gate struct {
	mu sync.Mutex
	// open is how many slots are taken.
	open int
	// pending are those of them that have not been proved: the node has not seen the connection
	// yet, or with access rules, has not seen that its client has a right. strangers are those
	// whose client has none: they make room first.
	pending, strangers arrivals.Queue[*slot]
	// proved counts the others for each identity, clients is how many they are.
	proved  map[string]int
	clients int
	// turnedAway counts the connections that were closed or refused because of others.
	turnedAway atomic.Uint64
}

// slot is the place of one connection in the gate.
type slot struct {
	gate *gate
	// network is where the connection comes from; empty if that does not matter.
	network string
	// limit is how many slots there may be, for the one who took this one.
	limit int
	// end ends the connection for the sake of others.
	end func()
	// place is where the slot is in queue, which is pending or strangers; nil once it is proved.
	place *arrivals.Place[*slot]
	queue *arrivals.Queue[*slot]
	// identity is what the slot counts for, if it is proved.
	identity string
	proved   bool
	// evicted: the connection was ended for the sake of others.
	evicted bool
}

// enter takes a slot for a connection that has yet to prove itself, or returns
// nil if limit slots are taken.
//
// Half of the slots at most are pending. The oldest makes room for the newest
// then, and not the other way round: a client that means it is through in
// milliseconds, and silent ones cannot shut it out by being there first. For the
// same reason a full gate turns the oldest out for the sake of who comes next.
// If the connections have networks, the oldest is one of the network that has most.
func (g *gate) enter(conn net.Conn, network string, limit int) *slot {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.take(conn, limit)
	if s != nil {
		s.network = network
		s.wait(&g.pending)
	}
	return s
}

// enterProved takes a slot for a connection that need not prove anything, or
// returns nil if limit slots are taken.
func (g *gate) enterProved(conn net.Conn, limit int) *slot {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.take(conn, limit)
}

func (g *gate) take(conn net.Conn, limit int) *slot {
	if g.open >= limit {
		g.turnedAway.Add(1)
		g.evictOldest()
		return nil
	}
	g.open++
	return &slot{gate: g, limit: limit, end: func() { _ = conn.Close() }}
}

// evictOldest ends the oldest pending connection. Its slot is free only once
// its handler has noticed, for until then its descriptor may be in use.
func (g *gate) evictOldest() {
	s, ok := g.strangers.Next()
	if !ok {
		s, ok = g.pending.Next()
	}
	if !ok {
		return
	}
	s.settle()
	s.evicted = true
	g.turnedAway.Add(1)
	s.end()
}

// Visit implements [replication.Gated].
func (s *slot) Visit(network string, stranger bool, end func()) {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	s.settle()
	if s.evicted {
		end()
		return
	}
	s.network, s.end = network, end
	if stranger {
		s.wait(&s.gate.strangers)
	} else {
		s.wait(&s.gate.pending)
	}
}

// wait puts the slot among those that make room for others.
func (s *slot) wait(queue *arrivals.Queue[*slot]) {
	if s.gate.pending.Len()+s.gate.strangers.Len() >= max(1, s.limit/2) {
		s.gate.evictOldest()
	}
	s.queue, s.place = queue, queue.Add(s.network, s)
}

// Enter implements [replication.Gated]: it makes the slot one that is not turned out for the
// sake of others.
func (s *slot) Enter(identity string, fair bool) (ok bool) {
	g := s.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.proved && s.identity == identity {
		return true
	}
	if own := int64(g.proved[identity]); fair && own >= access.Share(own+int64(s.limit-g.clients)) {
		return false
	}
	s.settle()
	if g.proved == nil {
		g.proved = make(map[string]int)
	}
	s.proved, s.identity = true, identity
	g.proved[identity]++
	g.clients++
	return true
}

func (s *slot) wasEvicted() bool {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	return s.evicted
}

// leave gives the slot back.
func (s *slot) leave() {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	s.settle()
	s.gate.open--
}

// settle takes the slot out of where it waits or counts.
func (s *slot) settle() {
	if s.place != nil {
		s.queue.Remove(s.place)
		s.queue, s.place = nil, nil
	}
	if s.proved {
		s.proved = false
		s.gate.clients--
		if s.gate.proved[s.identity]--; s.gate.proved[s.identity] == 0 {
			delete(s.gate.proved, s.identity)
		}
	}
}

// slotVar is the name under which a connection's slot is among its variables.
const slotVar = "lock_slot"

const (
	// unlimitedDescriptors stands for no limit, and for one beyond all need.
	unlimitedDescriptors = 1 << 24
	// leastReserve is what is kept of a limit at least, though never more than
	// half of it. An accepted connection takes a descriptor before the gate sees
	// it. On a busy machine the loop that accepts can empty the whole backlog of a
	// listener, 4096 on Linux, and take in what comes meanwhile, before the gate gets
	// processor time: a reserve of 4096 was used up. Listeners, logs, storage and HTTP
	// come on top.
	leastReserve = 8192
	// advisedDescriptors is the least limit with the whole reserve.
	advisedDescriptors = 2 * leastReserve
)

// roomInGate is how many slots the process has descriptors for.
func roomInGate() int { return room(descriptorLimit()) }

// room is how many of limit descriptors connections may take.
func room(limit int) int {
	reserve := max(limit/8, min(limit/2, leastReserve))
	return max(1, limit-reserve)
}

// warnOfFewDescriptors tells the operator what a low limit risks.
func warnOfFewDescriptors(log *zap.Logger) {
	if limit := descriptorLimit(); limit < advisedDescriptors {
		log.Warn("the open file limit is low: if a burst of connections exhausts it, layer4 stops accepting until the next reload; raise it (ulimit -n, LimitNOFILE)",
			zap.String("event", "file-limit-low"), zap.Int("limit", limit), zap.Int("advised", advisedDescriptors))
	}
}

// peerReserve is how many slots peers can need: one for the link that each of them
// dials, and one more while it replaces a link that it has given up and this node
// has not.
const peerReserve = 2 * lockcore.MaxPlaces

// roomForConnections is how many clients may be served.
func roomForConnections() int { return roomForClients(roomInGate()) }

// roomForClients is how many of all slots clients may have. The rest of the gate
// is for those that have not got so far, those that are told that there are too
// many, and peers, which clients must never shut out.
func roomForClients(slots int) int { return max(1, min(slots*3/4, slots-peerReserve)) }
