package lockcore

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// busy returns a table with locks and waiters in every state, as of instant 10.
func busy(t *testing.T) *testTable {
	t.Helper()
	table, _ := newTestTable(t)
	ann, bob, cat := dial("ann", "ann"), dial("bob", "bob"), dial("cat", "cat")
	table.Acquire(0, ann.acquire("held", 1, Forever, 0))
	table.Acquire(1, ann.acquire("queued", 2, 100, 0))
	table.Acquire(2, bob.acquire("queued", 1, 50, Forever))
	table.Acquire(3, cat.acquire("queued", 1, 50, 40))
	table.Acquire(4, dial("", "unnamed").acquire("queued", 1, 50, Forever))
	table.Acquire(5, bob.acquire("free", 2, 100, 0))
	table.Acquire(6, cat.acquire("free", 2, 50, Forever))
	table.Disconnect(7, cat)
	table.Cancel(8, bob.cancel("free", 2))
	table.Acquire(9, ann.acquire("due", 3, 1, 0))
	check(t, table)
	return table
}

func TestSnapshotRoundTrips(t *testing.T) {
	t.Parallel()
	const now, then = 10, 1000
	held, waiting := sortedSnapshot(busy(t).Table, now)
	restored, quota := newTestTable(t)
	if err := restore(restored.Table, then, held, waiting); err != nil {
		t.Fatal(err)
	}
	check(t, restored)
	gotHeld, gotWaiting := sortedSnapshot(restored.Table, then)
	survivors := slices.DeleteFunc(waiting, func(w Waiting) bool { return !w.Survives() })
	for i := range survivors {
		survivors[i].Away = true
	}
	if len(held) != 3 || len(survivors) != 3 || quota.used != 4 {
		t.Errorf("got %d held, %d waiting and %d keys; want 3, 3 and 4", len(held), len(survivors), quota.used)
	}
	if !slices.EqualFunc(gotHeld, held, sameHeld) || !slices.EqualFunc(gotWaiting, survivors, sameWaiting) {
		t.Errorf("got %+v %+v\nwant %+v %+v", gotHeld, gotWaiting, held, survivors)
	}
}

func TestSnapshotFiresNothing(t *testing.T) {
	t.Parallel()
	table := busy(t)
	held, waiting := sortedSnapshot(table.Table, 10)
	again, _ := sortedSnapshot(table.Table, 10)
	if !slices.EqualFunc(held, again, sameHeld) {
		t.Error("a second snapshot differs")
	}
	due := slices.IndexFunc(held, func(h Held) bool { return string(h.Key) == "due" })
	if due < 0 || held[due].Left != 0 {
		t.Fatalf("got %+v, want the key \"due\" with no time left", held)
	}
	restored, _ := newTestTable(t)
	if err := restore(restored.Table, 50, held, waiting); err != nil {
		t.Fatal(err)
	}
	expect(t, restored.Tick(50), Expired)
	check(t, restored)
}

func TestSnapshotListsWaitersInOrder(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	table.Acquire(0, dial("ann", "ann").acquire("k", 1, Forever, 0))
	conns := make([]*testConn, 9)
	for i := range conns {
		conns[i] = dial(string(rune('b'+i)), "")
		table.Acquire(Instant(i), conns[i].acquire("k", uint64(i+1), 10, Forever))
	}
	for _, i := range []int{7, 0, 3, 4, 8} {
		table.Disconnect(10, conns[i])
	}
	_, waiting := sortedSnapshot(table.Table, 10)
	for i, w := range waiting {
		if w.Tag != uint64(i+1) {
			t.Errorf("waiter %d is listed at %d", w.Tag, i+1)
		}
	}
}

func TestRestoreRejectsDuplicates(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann := &Owner{Client: "ann"}
	held := &Held{Key: []byte("k"), Token: 5, Owner: ann, Tag: 1, Lease: 10, Left: 5}
	waiting := &Waiting{Key: []byte("k"), Owner: ann, Tag: 2, Lease: 10, Left: Forever}
	steps := []struct {
		name string
		got  error
		want error
	}{
		{"waits", table.RestoreWaiting(0, waiting), nil},
		{"waits twice", table.RestoreWaiting(0, waiting), ErrWaitsTwice},
		{"holds while it waits", table.RestoreHeld(0, &Held{Key: held.Key, Token: 5, Owner: ann, Tag: 2, Lease: 10}), ErrWaitsTwice},
		{"held", table.RestoreHeld(0, held), nil},
		{"held twice", table.RestoreHeld(0, held), ErrHeldTwice},
		{"waits while it holds", table.RestoreWaiting(0, &Waiting{Key: held.Key, Owner: ann, Tag: 1, Lease: 10}), ErrWaitsTwice},
	}
	for _, s := range steps {
		if !errors.Is(s.got, s.want) {
			t.Errorf("%s: got %v, want %v", s.name, s.got, s.want)
		}
	}
	check(t, table)
}

func TestRestoreRejectsInvalidValues(t *testing.T) {
	t.Parallel()
	ann := &Owner{Client: "ann"}
	table, quota := newTestTable(t)
	for name, broken := range map[string]func(*Held){
		"no token":       func(h *Held) { h.Token = 0 },
		"no owner":       func(h *Held) { h.Owner = nil },
		"no lease":       func(h *Held) { h.Lease = 0 },
		"negative left":  func(h *Held) { h.Left = -1 },
		"negative age":   func(h *Held) { h.Age = -1 },
		"negative lease": func(h *Held) { h.Lease = -1 },
	} {
		h := &Held{Key: []byte("k"), Token: 5, Owner: ann, Tag: 1, Lease: 10, Left: 5}
		broken(h)
		_, merged := table.Merge(0, h)
		for call, err := range map[string]error{"RestoreHeld": table.RestoreHeld(0, h), "FollowGrant": table.FollowGrant(0, h), "Merge": merged} {
			if !errors.Is(err, ErrBadSnapshot) {
				t.Errorf("%s with %s: got %v, want ErrBadSnapshot", call, name, err)
			}
		}
	}
	for name, broken := range map[string]func(*Waiting){
		"no owner":      func(w *Waiting) { w.Owner = nil },
		"no client":     func(w *Waiting) { w.Owner = &Owner{} },
		"no tag":        func(w *Waiting) { w.Tag = 0 },
		"no lease":      func(w *Waiting) { w.Lease = 0 },
		"negative left": func(w *Waiting) { w.Left = -1 },
		"negative age":  func(w *Waiting) { w.Age = -1 },
	} {
		w := &Waiting{Key: []byte("k"), Owner: ann, Tag: 1, Lease: 10, Left: 5}
		broken(w)
		for call, err := range map[string]error{"RestoreWaiting": table.RestoreWaiting(0, w), "FollowQueue": table.FollowQueue(0, w)} {
			if !errors.Is(err, ErrBadSnapshot) {
				t.Errorf("%s with %s: got %v, want ErrBadSnapshot", call, name, err)
			}
		}
	}
	check(t, table)
	if table.locks.count != 0 || quota.used != 0 {
		t.Error("a rejected record left a key in the table")
	}
}

func TestRestoreCountsReleasedKeysAgain(t *testing.T) {
	t.Parallel()
	table, quota := newTestTable(t)
	l := dial("ann", "ann")
	use(t, table, l, []byte("held"))
	use(t, table, l, []byte("waited for"))
	held := &Held{Key: []byte("held"), Token: 5, Owner: l.owner, Lease: 10, Left: 5}
	waiting := &Waiting{Key: []byte("waited for"), Owner: l.owner, Tag: 1, Lease: 10, Left: Forever}
	if err := errors.Join(table.RestoreHeld(0, held), table.RestoreWaiting(0, waiting)); err != nil {
		t.Fatal(err)
	}
	check(t, table)
	if quota.used != 2 {
		t.Errorf("%d keys are counted, want 2", quota.used)
	}
}

func TestRestoreIgnoresKeyLimit(t *testing.T) {
	t.Parallel()
	table, quota := newTestTable(t)
	quota.max = 1
	for i := range 3 {
		h := &Held{Key: numbered(i), Token: uint64(i + 1), Owner: &Owner{}, Lease: time.Second, Left: time.Second}
		if err := table.RestoreHeld(0, h); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, table.Acquire(0, dial("ann", "ann").acquire("k", 1, 10, 0)), Refused)
	expect(t, table.Tick(Instant(time.Second)), Expired, Expired, Expired)
	if quota.used != 0 {
		t.Errorf("%d keys are still counted", quota.used)
	}
}
