package lockcore

import (
	"errors"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// share asks for an hour's lease, and waits without limit.
func (l *testConn) share(key string, tag uint64, limit Limit) *Acquire {
	a := l.acquire(key, tag, time.Hour, Forever)
	a.Limit = limit
	return a
}

func TestStructsStaySmall(t *testing.T) {
	t.Parallel()
	if l, w, e := unsafe.Sizeof(lock{}), unsafe.Sizeof(waiter{}), unsafe.Sizeof(Effect{}); l > 80 || w > 144 || e > 136 {
		t.Errorf("a lock has %d bytes, a waiter %d and an effect %d, want at most 80, 144 and 136", l, w, e)
	}
}

func TestSharedLocksDoNotAllocate(t *testing.T) {
	table, ann, _, _ := withHolder(t)
	acquire, release := ann.share("doc", 2, Unlimited), ann.release("doc", 0)
	noAllocs(t, func() {
		release.Token = table.Acquire(0, acquire)[0].Token
		expect(t, table.Release(0, release), Released)
	})
}

func depth(s *share) int {
	if s == nil {
		return 0
	}
	return 1 + max(depth(s.left), depth(s.right))
}

// The depth bounds the work of every request.
func TestManyReadersFormAShallowTree(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann, readers := dial("ann", "ann"), scaled(uint64(20_000))
	for tag := range readers {
		expect(t, table.Acquire(0, ann.share("doc", tag, Unlimited)), Granted)
	}
	for token := uint64(1); token <= readers; token += 2 {
		expect(t, table.Release(0, ann.release("doc", token)), Released)
	}
	check(t, table)
	root := table.group(table.locks.find([]byte("doc")))
	if got, most := depth(root), 6*bits.Len64(readers); got > most {
		t.Errorf("the tree is %d deep, want at most %d", got, most)
	}
	for _, h := range table.Holders(0, []byte("doc"), 100) {
		if root.find(h.Token).priority > root.priority {
			t.Fatalf("token %d has a greater priority than the root", h.Token)
		}
	}
}

func TestRankCountsTheHoldersUpToAToken(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann := dial("ann", "ann")
	for tag := range uint64(300) {
		expect(t, table.Acquire(0, ann.share("doc", tag, Unlimited)), Granted)
	}
	for token := uint64(3); token <= 300; token += 3 {
		expect(t, table.Release(0, ann.release("doc", token)), Released)
	}
	for token := range 303 {
		want := token - token/3
		if token%3 == 0 || token > 300 {
			want = 0
		}
		if got := table.Rank([]byte("doc"), uint64(token)); got != want {
			t.Errorf("token %d has the rank %d, want %d", token, got, want)
		}
	}
}

// behindWriter returns a table in which a reader holds "doc". One connection has queued a writer
// and a reader, and another one a further reader.
func behindWriter(t *testing.T) (table *testTable, leaving, staying *testConn) {
	table, _ = newTestTable(t)
	leaving, staying = dial("ann", "ann"), dial("bob", "bob")
	expect(t, table.Acquire(0, staying.share("doc", 1, Unlimited)), Granted)
	former := dial("ann", "former")
	for _, a := range []*Acquire{
		former.share("doc", 1, Exclusive), leaving.share("doc", 2, Unlimited), staying.share("doc", 2, Unlimited),
		leaving.share("doc", 1, Exclusive), // The latest request of a connection is the first to end.
	} {
		expect(t, table.Acquire(0, a), Queued)
	}
	expect(t, table.Disconnect(0, former))
	return table, leaving, staying
}

func TestUnblockedKeySkipsTheClosingConnection(t *testing.T) {
	t.Parallel()
	table, leaving, staying := behindWriter(t)
	for tag := range uint64(waiterBatch - 1) { // The first batch ends with the writer.
		table.Acquire(0, leaving.share("doc", 10+tag, Unlimited))
	}
	expect(t, table.Disconnect(0, leaving))
	effects := table.Disconnect(0, leaving)
	if expect(t, effects, Granted); effects[0].Conn != staying {
		t.Errorf("got %s", formatEffects(effects))
	}
}

func TestFrozenTableGrantsAtTheNextTick(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*testTable, Conn) []Effect{
		"departed": func(table *testTable, conn Conn) []Effect { return table.Departed(0, conn) },
		"denied": func(table *testTable, conn Conn) []Effect {
			effects, _ := table.Deny(0, conn, func([]byte) bool { return true })
			return effects
		},
	} {
		table, leaving, staying := behindWriter(t)
		if slices.ContainsFunc(leave(table, leaving), func(e Effect) bool { return e.Kind == Granted }) || table.Due() > 0 {
			t.Errorf("%s: the table has granted the key, or is not due", name)
		}
		effects := table.Tick(7)
		if expect(t, effects, Granted); effects[0].Conn != staying {
			t.Errorf("%s: got %s", name, formatEffects(effects))
		}

		table, leaving, _ = behindWriter(t)
		leave(table, leaving)
		if expect(t, table.Demote(0)); table.Due() <= 0 {
			t.Errorf("%s: a standby's table is due at once", name)
		}
	}
}

func TestFormerReadersAreNotGuessers(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	const first, last = 10, 10 + 2*maxPastShares
	table.tokens.(*counter).last = first - 1
	ann := dial("ann", "ann")
	for range last - first + 1 {
		table.Acquire(0, ann.share("doc", 0, Unlimited))
	}
	for _, now := range []Instant{0, Instant(time.Hour)} {
		table.Release(now, ann.release("doc", first+5))
		for token := range uint64(last + 3) {
			if got := table.HasHeld([]byte("doc"), token); got != (first <= token && token <= last) {
				t.Fatalf("at %d HasHeld(%d) = %t", now, token, got)
			}
		}
		if table.HasHeld([]byte("other"), last) {
			t.Error("a token counts for another key")
		}
	}
	if got := len(table.pastShares.ring); got != maxPastShares {
		t.Errorf("%d shares are remembered, want %d", got, maxPastShares)
	}
}

func TestSharesOfOtherKeysExcuseNoGuessAtAWriter(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	key := []byte("doc")
	sum := table.locks.sum(key)
	table.pastShares.add(pastShare{key: sum, token: 1})
	for token := range uint64(2 * maxPastShares) {
		table.pastShares.add(pastShare{key: sum ^ spanCount, token: token + 2}) // The same span.
	}
	mergeHolder(t, table, 0, remoteHolder(5, Unlimited))
	if !table.HasHeld(key, 1) {
		t.Error("another key has displaced a former reader")
	}
	mergeHolder(t, table, 0, remoteHolder(9, Exclusive))
	if !table.HasHeld(key, 1) || table.HasHeld(key, 8) {
		t.Error("want only the tokens up to the last reader's to be excused")
	}
}

func TestReaderMustFitTheReservedMemory(t *testing.T) {
	t.Parallel()
	table, memory := tableWithMemory(t, 1)
	ann, key := anonymous(), strings.Repeat("k", 100)
	expect(t, table.Acquire(0, ann.share(key, 0, Unlimited)), Granted)
	exact := table.lockBytes() + roundedUp(len(key)) + shareBytes
	memory.locks, table.lockMemory = exact-1, reservation(exact-1)
	if e := table.Acquire(0, ann.share(key, 0, Unlimited)); e[0].Refusal != TooManyKeys {
		t.Errorf("got %s, want TooManyKeys", formatEffects(e))
	}
	memory.locks, table.lockMemory = exact, reservation(exact)
	expect(t, table.Acquire(0, ann.share(key, 0, Unlimited)), Granted)
}

func TestRestoreRejectsHoldersThatCannotShare(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	for _, c := range []struct {
		token, tag uint64
		limit      Limit
		want       error
	}{
		{1, 1, 2, nil},
		{1, 2, 2, ErrHeldTwice},
		{2, 1, 2, ErrHeldTwice},
		{2, 2, Exclusive, ErrHeldTwice},
		{2, 2, Unlimited, nil},
		{3, 3, Unlimited, ErrHeldTwice},
	} {
		h := remoteHolder(c.token, c.limit)
		h.Owner.Client, h.Tag = "ann", c.tag
		if err := table.RestoreHeld(0, h); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestSnapshotHasAKeysHoldersBeforeItsWaiters(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	for i := range 6 {
		table.Acquire(0, anonymous().share("ab"[i%2:][:1], 0, 2))
	}
	var got string
	table.Snapshot(0, func(h *Held) { got += strings.ToUpper(string(h.Key)) }, func(w *Waiting) { got += string(w.Key) })
	if want := "AAaBBb"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// BenchmarkAmongReaders acquires, renews, queries and releases a key that has 100,000 readers.
func BenchmarkAmongReaders(b *testing.B) {
	const readers = 100_000
	table, ann := plainTable(), dial("ann", "ann")
	acquire := ann.share("doc", 1, Unlimited)
	for ; acquire.Tag <= readers; acquire.Tag++ {
		table.Acquire(0, acquire)
	}
	for ; b.Loop(); acquire.Tag++ {
		token := table.Acquire(0, acquire)[0].Token
		table.Keep(0, &Keep{Token: token - readers/2, Lease: time.Hour, Key: acquire.Key})
		table.Query(0, &Query{Key: acquire.Key})
		table.Release(0, &Release{Token: token - readers, Key: acquire.Key})
	}
}
