package session

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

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
