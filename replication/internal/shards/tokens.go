package shards

import (
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
)

const (
	counterMask = 1<<lockcore.CounterBits - 1
	// A counter starts at milliseconds<<millisShift plus a hash of the node's name. The hash is
	// less than half of one millisecond's step.
	millisShift = 16
	nameMask    = 1<<(millisShift-1) - 1
	// nearlyFull is a million grants before the counter overflows, and above every starting value.
	nearlyFull = counterMask + 1 - 1<<20
)

// Tokens issues a node's fencing tokens. All shards share it, so tokens grow across keys.
type Tokens struct {
	// OnNearlyFull is called once per generation, in time to store the next one before it is used.
	// It runs under a shard's mutex.
	OnNearlyFull func()

	place atomic.Uint64
	// seen is the greatest token of another node, or from before the last Start.
	seen atomic.Uint64
	// skipped is the result of Skipped.
	skipped atomic.Uint64

	_ env.CacheLine
	// packed is generation | counter, so a full counter overflows into the next generation. It is the
	// only memory that every grant writes.
	packed atomic.Uint64
	_      env.CacheLine
}

// Start begins a generation at the node's place in the peers list. No shard may decide meanwhile.
//
// The counter starts at the wall clock's milliseconds, so tokens grow even if the node restarts
// within a second and has lost its storage. nameHash keeps the counters of two nodes apart if
// differing peers lists give them the same place, and they start in the same millisecond.
func (t *Tokens) Start(generation uint64, place int, wall time.Time, nameHash uint64) {
	if last := t.Last(); last > t.seen.Load() {
		t.seen.Store(last)
		t.skipped.Store(0)
	}

	millis := uint64(wall.Nanosecond() / int(time.Millisecond))
	t.place.Store(uint64(place))
	t.packed.Store(generation<<lockcore.CounterBits | millis<<millisShift | nameHash&nameMask)
}

// Next returns a token greater than all before it.
func (t *Tokens) Next() uint64 {
	packed := t.packed.Add(1)
	if packed&counterMask == nearlyFull {
		t.OnNearlyFull()
	}
	return t.token(packed)
}

// Last returns the last token issued. After Start it returns the one before the first.
func (t *Tokens) Last() uint64 { return t.token(t.packed.Load()) }

func (t *Tokens) token(packed uint64) uint64 {
	return packed>>lockcore.CounterBits<<(lockcore.PlaceBits+lockcore.CounterBits) |
		t.place.Load()<<lockcore.CounterBits | packed&counterMask
}

// Generation returns the generation in use.
func (t *Tokens) Generation() uint64 { return t.packed.Load() >> lockcore.CounterBits }

// IsOwn reports whether a token is from this node's current generation. It compares the place too,
// because both sides of a partition can have the same generation.
func (t *Tokens) IsOwn(token uint64) bool {
	return token>>lockcore.CounterBits == t.Last()>>lockcore.CounterBits
}

// Observe notes a token that another node issued. Calls of Observe and Start must not overlap.
func (t *Tokens) Observe(token uint64) {
	seen, old := t.seen.Load(), t.skipped.Load()
	var skipped uint64
	if token > seen {
		between := uint64(1)<<(token-seen) - 2
		skipped = old<<(token-seen) | between
		t.seen.Store(token)
	} else {
		skipped = old &^ (1 << (seen - token))
	}

	if skipped != old {
		t.skipped.Store(skipped)
	}
}

// Skipped has bit n set if the token n below GreatestSeen was not observed. Shards decide concurrently, so
// a log can have a greater token before a smaller one.
func (t *Tokens) Skipped() uint64 { return t.skipped.Load() }

// GreatestSeen returns the greatest token that was observed, or issued before the last Start.
func (t *Tokens) GreatestSeen() uint64 { return t.seen.Load() }

// GreatestGeneration returns the greatest generation of any token issued or observed.
func (t *Tokens) GreatestGeneration() uint64 {
	return max(t.Generation(), lockcore.TokenGeneration(t.seen.Load()))
}
