package session

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestBufferedAcquiresKeepTheirLimits(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c, conn := h.serve(nodetest.Pipe())
	h.freeze()
	c.Send("A 600/2 try k", "A 600/* try k", "A 600/* try k", "K 0 who free")
	h.awaitBuffered(conn, 4)
	h.thaw()
	nodetest.TokenOf(t, c.Receive())
	nodetest.TokenOf(t, c.Receive())
	for _, want := range []string{"T k", "W 0 0 0 - free"} {
		if got := c.Receive(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRequeuedWaiterKeepsItsLimit(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c, conn := h.serve(nodetest.Pipe())
	c.Acquire("600/*", "k")
	h.Requeue([]lockcore.Effect{{Kind: lockcore.Redirected, Conn: conn, Owner: conn.Owner(), Limit: 2, Lease: h.Env.Options().MaxLease, Key: []byte("k")}})
	nodetest.TokenOf(t, c.Receive())
	c.Expect("A 600/* try k", "T k")
}

// The tokens are of the previous generation, and greater than the holder's.
func TestGuessesAtInheritedLockCountIfItIsExclusive(t *testing.T) {
	t.Parallel()
	for lease, want := range map[string]uint64{"600": MaxGuesses - 1, "600/*": 0} {
		h := newHarness(t)
		c := h.connect()
		c.Acquire(lease, "k")
		held := h.Shards.Tokens.Last()
		h.Shards.Tokens.Start(2, 0, h.Env.Wall(), 0)
		for i := range uint64(MaxGuesses) {
			c.Expect(fmt.Sprintf("R %d k", held+1+i), "E R taken k")
		}
		c.Expect("P", "P")
		if got := h.Stats().Guesses; got != want {
			t.Errorf("lease %s: got %d guesses, want %d", lease, got, want)
		}
	}
}

func TestBadLimitHoldsNothing(t *testing.T) {
	t.Parallel()
	c := newHarness(t).connect()
	for _, lease := range []string{"30/0", "30/x", "30/"} {
		c.Expect("A "+lease+" 0 k", "E A bad-limit k")
	}
	c.Expect("A 999999999/0 0 k", "E A bad-lease k")
	c.Expect("Q k", "Q 0 0 0 k")
}

func TestWhoAndSharedAcquireAtInactiveNode(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c := h.connect()
	h.freeze()
	h.State.Set(service.Status{Mode: service.Redirecting, Active: "b:1"})
	c.Expect("K#1 0 who k", "M#1 b:1 K k")
	c.Expect("A#2 30/* 0 k", "M#2 b:1 A k")
	h.State.Set(service.Status{Mode: service.Buffering})
	c.Expect("K#3 0 who k\nP", "E#3 K not-ready k")
}
