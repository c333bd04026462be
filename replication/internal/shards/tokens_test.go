package shards

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// newTokens returns a counter and the number of times that it reported being nearly full.
func newTokens(generation uint64, now time.Time) (c *Tokens, announced *int) {
	announced = new(int)
	c = &Tokens{OnNearlyFull: func() { *announced++ }}
	c.Start(generation, 0, now, 0)
	return c, announced
}

func TestTokensGrowWithinGeneration(t *testing.T) {
	t.Parallel()
	c, announced := newTokens(1796097600, time.Unix(0, 0))
	before := uint64(0)
	for range 1000 {
		token := c.Next()
		if token <= before || lockcore.TokenGeneration(token) != 1796097600 {
			t.Fatalf("got token %d, want more than %d in the same generation", token, before)
		}
		before = token
	}
	if *announced > 0 {
		t.Error("a new counter reported being nearly full")
	}
}

func TestFullCounterCarriesIntoNextGeneration(t *testing.T) {
	t.Parallel()
	c, announced := newTokens(5, time.Unix(0, 0))
	c.packed.Store(5<<lockcore.CounterBits | nearlyFull - 1)
	c.Next()
	c.packed.Store(5<<lockcore.CounterBits | counterMask - 1)
	last, first := c.Next(), c.Next()
	if last != lockcore.Token(5, 0, counterMask) || first != lockcore.Token(6, 0, 0) {
		t.Errorf("got %d and %d, want the last token of generation 5 and the first of 6", last, first)
	}
	if *announced != 1 || c.Generation() != 6 {
		t.Errorf("got %d announcements and generation %d, want 1 and 6", *announced, c.Generation())
	}
}

func TestGreatestTokenFitsInt64(t *testing.T) {
	t.Parallel()
	c, _ := newTokens(lockcore.MaxGeneration, time.Unix(0, 0))
	c.place.Store(lockcore.MaxPlaces - 1)
	c.packed.Store(lockcore.MaxGeneration<<lockcore.CounterBits | counterMask - 1)
	if token := c.Next(); token != wire.MaxToken {
		t.Errorf("the greatest token is %d, want %d", token, uint64(wire.MaxToken))
	}
}

func TestTokenContainsNodePlace(t *testing.T) {
	t.Parallel()
	c, _ := newTokens(7, time.Unix(0, 0))
	c.place.Store(3)
	if token := c.Next(); token != lockcore.Token(7, 3, 1) {
		t.Errorf("got token %d, want generation 7, place 3, counter 1", token)
	}
}

// A node that has lost its storage can rely only on the clock.
func TestRestartWithinSecondIssuesGreaterTokens(t *testing.T) {
	t.Parallel()
	before := uint64(0)
	for millis := range int64(1000) {
		c, _ := newTokens(7, time.UnixMilli(millis))
		for range 100 {
			token := c.Next()
			if token <= before || lockcore.TokenGeneration(token) != 7 {
				t.Fatalf("at %d ms: got token %d, want more than %d", millis, token, before)
			}
			before = token
		}
	}
}

func TestConcurrentTokensAreUnique(t *testing.T) {
	t.Parallel()
	const goroutines, each = 8, 20_000
	c := &Tokens{OnNearlyFull: func() {}}
	c.packed.Store(9<<lockcore.CounterBits | counterMask - goroutines*each/2)
	issued := make([][]uint64, goroutines)
	var running sync.WaitGroup
	for i := range issued {
		running.Go(func() {
			for range each {
				issued[i] = append(issued[i], c.Next())
			}
		})
	}
	running.Wait()
	for _, tokens := range issued {
		if !slices.IsSorted(tokens) {
			t.Error("the tokens of one goroutine do not increase")
		}
	}
	all := slices.Concat(issued...)
	slices.Sort(all)
	if len(slices.Compact(all)) != goroutines*each {
		t.Error("a token was issued twice")
	}
}

// Otherwise it would never announce the next generation.
func TestCounterStartsBelowNearlyFull(t *testing.T) {
	t.Parallel()
	c, _ := newTokens(1, time.Unix(0, int64(time.Second)-1))
	if start := c.packed.Load() & counterMask; start >= nearlyFull {
		t.Errorf("the counter starts at %d, want less than %d", start, uint64(nearlyFull))
	}
}
