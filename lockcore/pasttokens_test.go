package lockcore

import (
	"testing"
	"time"
)

// Later releases of the key must not displace them.
func TestHasHeldKnowsExpiredTokens(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	l := dial("ann", "1")
	var expired []uint64
	for i := range Instant(maxExpired + 10) {
		effects := table.Acquire(i, l.acquire("k", 0, 1, 0))
		expired = append(expired, effects[len(effects)-1].Token)
	}
	table.Tick(maxExpired + 10)
	var released uint64
	for range 1000 {
		released = table.Acquire(maxExpired+10, l.acquire("k", 0, time.Hour, 0))[0].Token
		table.Release(maxExpired+10, l.release("k", released))
	}
	for token, want := range map[uint64]bool{
		expired[0]: false, expired[9]: false, expired[10]: true, expired[len(expired)-1]: true, released: true, released + 1: false, 0: false,
	} {
		if got := table.HasHeld([]byte("k"), token); got != want {
			t.Errorf("HasHeld(%d) = %t, want %t", token, got, want)
		}
		if table.HasHeld([]byte("other"), token) {
			t.Errorf("the token %d has held another key", token)
		}
	}
	held := table.Acquire(maxExpired+10, l.acquire("k", 0, time.Hour, 0))[0].Token
	if !table.HasHeld([]byte("k"), held) {
		t.Error("the token that holds the key is not known")
	}
}

func TestHasHeldKnowsLastTokenOfForgottenKey(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	l := dial("ann", "1")
	token := table.Acquire(0, l.acquire("k", 0, time.Hour, 0))[0].Token
	table.Release(0, l.release("k", token))
	for i := 0; table.locks.find([]byte("k")) != nil; i++ {
		key := string(numbered(i))
		table.Release(0, l.release(key, table.Acquire(0, l.acquire(key, 0, time.Hour, 0))[0].Token))
	}
	if !table.HasHeld([]byte("k"), token) {
		t.Error("HasHeld = false, want true")
	}
}
