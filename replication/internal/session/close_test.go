package session

import (
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
)

// A handler may be anywhere in a batch when the client gives its connection up. The test passes it
// the rest of the batch afterwards.
func TestGivenUpConnectionIgnoresRequestsAlreadyRead(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	old, conn := h.serve(nodetest.Pipe())
	other := h.connect()
	old.Call("H anna............ 1")
	token := other.Acquire("30", "held")
	old.Send("X 1")
	old.Receive()
	h.awaitConns(1)

	for _, line := range []string{
		"A#1 30 0 free", "A#2 30 0 held", "R " + token + " held", "K " + token + " 1 held", "C 1 held",
	} {
		conn.dispatch(h.Env.Now(), []byte(line))
	}
	other.Expect("Q free", "Q 0 0 0 free")
	other.Expect("K "+token+" 30 held", "K "+token+" held")
	if waiting := h.Shards.Stats().Waiting; waiting != 0 {
		t.Errorf("got %d waiters, want 0", waiting)
	}
	h.check()
}

func TestConnectionStateNeverGoesBack(t *testing.T) {
	t.Parallel()
	states := []connState{open, draining, closing, closed}
	for _, first := range states {
		for _, second := range states {
			var c Conn
			c.advance(first)
			c.advance(second)
			if got, want := connState(c.state.Load()), max(first, second); got != want {
				t.Errorf("after states %d and %d: got %d, want %d", first, second, got, want)
			}
		}
	}
}

func TestConnectionStateSelectsRequestsToApply(t *testing.T) {
	t.Parallel()
	type applied struct{ acquire, release bool }
	for state, want := range map[connState]applied{
		open: {true, true}, draining: {true, true}, closing: {false, true}, closed: {false, false},
	} {
		h := newHarness(t)
		token := h.connect().Acquire("30", "old")
		_, c := h.open()
		c.advance(state)
		c.processBatch([]byte("A 30 0 new\nR " + token + " old\n"))
		_, _, newHeld := h.Shards.Inspect("new")
		_, _, oldHeld := h.Shards.Inspect("old")
		if got := (applied{newHeld, !oldHeld}); got != want {
			t.Errorf("state %d applied %+v, want %+v", state, got, want)
		}
	}
}
