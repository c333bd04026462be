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

// knows reports whether both a merge and HasHeld know the last token of a key.
func knows(table *testTable, key []byte, token uint64) bool {
	return table.pastOf(key) == keyPast{token, token} && table.HasHeld(key, token)
}

func TestRecentKeysAreAllKnown(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	for i := range 3 * pastRing {
		use(t, table, anonymous(), numbered(i))
		for _, j := range []int{i, max(0, i-recentKeys)} {
			if !knows(table, numbered(j), uint64(j+1)) {
				t.Fatalf("key %d is unknown after key %d", j, i)
			}
		}
	}
}

func TestBusyKeyDoesNotDisplaceAnother(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	quiet, busy := []byte("quiet"), numbered(0)
	for table.locks.sum(quiet)%recentKeys == table.locks.sum(busy)%recentKeys {
		increment(busy)
	}
	use(t, table, anonymous(), quiet)
	for range 3 * pastRing {
		use(t, table, anonymous(), busy)
	}
	if !knows(table, quiet, 1) {
		t.Error("the quiet key is unknown")
	}
}

func TestHandoversAreKnownAndDisplaceNoKey(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	l := anonymous()
	for i := range recentKeys {
		use(t, table, l, numbered(i))
	}
	token := table.Acquire(0, l.acquire("k", 0, time.Hour, 0))[0].Token
	for range maxHandedOver + 10 {
		table.Acquire(0, l.acquire("k", 0, time.Hour, Forever))
		next := table.Release(0, l.release("k", token))[1].Token
		if !table.HasHeld([]byte("k"), token) {
			t.Fatalf("the token %d is unknown after its handover", token)
		}
		token = next
	}
	for i := range recentKeys {
		if !knows(table, numbered(i), uint64(i+1)) {
			t.Fatalf("key %d is unknown", i)
		}
	}
}

// forgetAllKeys releases so many keys that the table knows no earlier one.
func forgetAllKeys(t *testing.T, table *testTable) {
	t.Helper()
	for i := range 32 * recentKeys {
		use(t, table, anonymous(), numbered(i))
	}
}

func TestSharedKeyKeepsItsPast(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	table.tokens.(*counter).last = 10
	use(t, table, anonymous(), []byte("doc"))
	for i := range 3 * recentKeys { // Each reader has to pass it on, wherever the ring stands.
		table.Release(0, anonymous().release("doc", table.Acquire(0, anonymous().share("doc", 0, Unlimited))[0].Token))
		use(t, table, anonymous(), numbered(i))
	}
	table.Acquire(0, anonymous().share("doc", 0, Unlimited))
	forgetAllKeys(t, table)
	expect(t, mergeHolder(t, table, 0, remoteHolder(9, Unlimited)), Conflicted)
}

func TestReadersAreKnownLongAfterAWriterCame(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	for range 2 * maxPastShares {
		table.Acquire(0, anonymous().share("doc", 0, Unlimited))
	}
	for token := range uint64(2 * maxPastShares) {
		table.Release(0, anonymous().release("doc", token+1))
	}
	table.Acquire(0, anonymous().acquire("doc", 0, time.Hour, 0))
	forgetAllKeys(t, table)
	for _, token := range []uint64{1, maxPastShares, 2 * maxPastShares} {
		if !table.HasHeld([]byte("doc"), token) {
			t.Errorf("the reader %d is unknown", token)
		}
	}
}
