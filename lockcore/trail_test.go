package lockcore

import (
	"testing"
	"time"
)

// TestTokensWhoseLeasesRanOutAreKnown also when the key was released very often since.
func TestTokensWhoseLeasesRanOutAreKnown(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	l := dial("ann", "1")
	var lapsed []uint64
	for i := range Instant(maxLapsed + 10) {
		effects := table.Acquire(i, l.acquire("k", 0, 1, 0))
		lapsed = append(lapsed, effects[len(effects)-1].Token)
	}
	table.Tick(maxLapsed + 10)
	var released uint64
	for range 1000 {
		released = table.Acquire(maxLapsed+10, l.acquire("k", 0, time.Hour, 0))[0].Token
		table.Release(maxLapsed+10, l.release("k", released))
	}
	for token, want := range map[uint64]bool{
		lapsed[0]: false, lapsed[9]: false, lapsed[10]: true, lapsed[len(lapsed)-1]: true, released: true, released + 1: false, 0: false,
	} {
		if got := table.HasHeld([]byte("k"), token); got != want {
			t.Errorf("the token %d has held the key: %t, want %t", token, got, want)
		}
		if table.HasHeld([]byte("other"), token) {
			t.Errorf("the token %d has held another key", token)
		}
	}
	held := table.Acquire(maxLapsed+10, l.acquire("k", 0, time.Hour, 0))[0].Token
	if !table.HasHeld([]byte("k"), held) {
		t.Error("the token that holds the key is not known")
	}
}

// TestTheLastTokenOfAForgottenKeyIsKnown as long as there is room for it.
func TestTheLastTokenOfAForgottenKeyIsKnown(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	l := dial("ann", "1")
	token := table.Acquire(0, l.acquire("k", 0, time.Hour, 0))[0].Token
	table.Release(0, l.release("k", token))
	for i := 0; table.locks.find([]byte("k")) != nil; i++ {
		key := string(numbered(i))
		table.Release(0, l.release(key, table.Acquire(0, l.acquire(key, 0, time.Hour, 0))[0].Token))
	}
	if !table.HasHeld([]byte("k"), token) {
		t.Error("the token is not known any more")
	}
}
