package session

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Stats counts the traffic, and the answers that no table gave.
type Stats struct {
	BytesIn, BytesOut uint64
	Refused           map[wire.Code]uint64
	// Overflows and Guessers count the clients disconnected for unread replies and for Guesses.
	Overflows, Guessers, Guesses uint64
	LastGuesser                  *Guesser
}

// Guesser is a client that was disconnected for guessing fencing tokens.
type Guesser struct {
	Owner lockcore.Owner
	Time  time.Time
}

type counters struct {
	bytesRead, overflows, guesses, guessers atomic.Uint64
	lastGuesser                             atomic.Pointer[Guesser]

	mu      sync.Mutex
	refused map[wire.Code]uint64
}

func (c *counters) countRefusal(code wire.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refused == nil {
		c.refused = make(map[wire.Code]uint64)
	}
	c.refused[code]++
}

// Stats returns the current counts.
func (s *Server) Stats() Stats {
	c := &s.counters
	c.mu.Lock()
	defer c.mu.Unlock()
	return Stats{
		BytesIn: c.bytesRead.Load(), BytesOut: s.outboxes.BytesWritten.Load(), Refused: maps.Collect(maps.All(c.refused)),
		Overflows: c.overflows.Load(),
		Guessers:  c.guessers.Load(), Guesses: c.guesses.Load(), LastGuesser: c.lastGuesser.Load(),
	}
}

// Summary names the heaviest users of a node's connections.
type Summary struct {
	// Evictable counts the connections that have sent no request or have no right.
	Evictable int
	// Network has the most connections, FromNetwork of them. It is an IP address, an IPv6 /64, or
	// empty for Unix sockets.
	Network     string
	FromNetwork int
	// Identity has the most connections, OfIdentity of them. It is empty for anonymous clients.
	Identity   string
	OfIdentity int
}

// Fields returns the summary as log fields.
func (s Summary) Fields() []zap.Field {
	return []zap.Field{
		zap.Int("without_right", s.Evictable),
		zap.String("busiest_network", s.Network), zap.Int("from_network", s.FromNetwork),
		zap.String("busiest_identity", s.Identity), zap.Int("of_identity", s.OfIdentity),
	}
}

// Summary returns a summary that is at most a second old. It is cached, because it visits every
// network, and a flood asks for it with every connection.
func (r *Registry) Summary() Summary {
	now := r.env.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now < r.summaryUntil {
		return r.summary
	}
	s := Summary{Evictable: r.evictable()}
	for network, count := range r.byNetwork {
		if count > s.FromNetwork || count == s.FromNetwork && network < s.Network {
			s.Network, s.FromNetwork = network, count
		}
	}
	for identity, g := range r.byIdentity {
		if count := g.conns.Len(); count > s.OfIdentity || count == s.OfIdentity && identity < s.Identity {
			s.Identity, s.OfIdentity = identity, count
		}
	}
	r.summary, r.summaryUntil = s, now.Add(time.Second)
	return s
}
