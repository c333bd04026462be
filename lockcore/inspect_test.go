package lockcore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// scanAll returns the keys of a complete scan, in order. It calls between after each batch.
func scanAll(table *testTable, now Instant, between func()) (keys []string) {
	for place := Place(0); place < End; between() {
		place = table.Scan(now, place, anyKey, func(s *Seen) { keys = append(keys, string(s.Key)) })
	}
	return keys
}

func TestScanVisitsEveryKeyOnce(t *testing.T) {
	t.Parallel()
	for _, count := range []int{0, 1, 70, 5000} {
		table, _ := newTestTable(t)
		ann := dial("ann", "ann")
		var want []string
		for i := range count {
			key := fmt.Sprintf("key %d", i)
			want = append(want, key)
			table.Acquire(0, ann.acquire(key, uint64(i+1), time.Hour, 0))
		}
		table.Release(0, ann.release("key 0", 1)) // A scan skips released keys.
		if count > 0 {
			want = want[1:]
		}
		got := scanAll(table, 0, func() {})
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("got %d keys, want exactly the %d held ones", len(got), len(want))
		}
	}
}

// Other keys come and go during the scan, so the index is resized.
func TestScanVisitsStableKeysOnce(t *testing.T) {
	t.Parallel()
	for seed := range scaled[uint64](20) {
		table, _ := newTestTable(t)
		random := rand.New(rand.NewPCG(seed, 0))
		ann := dial("ann", "ann")
		const stays = 3000
		for i := range stays {
			table.Acquire(0, ann.acquire(fmt.Sprint("stays ", i), 0, time.Hour, 0))
		}
		guests := make(map[string]uint64)
		for i := range 2000 {
			key := fmt.Sprint("guest ", i)
			guests[key] = table.Acquire(0, ann.acquire(key, 0, time.Hour, 0))[0].Token
		}
		seen := make(map[string]int)
		for _, key := range scanAll(table, 0, func() {
			for key, token := range guests {
				if random.IntN(3) == 0 {
					table.Release(0, ann.release(key, token))
					delete(guests, key)
				}
			}
			for range random.IntN(300) {
				key := fmt.Sprint("late ", random.IntN(1_000_000))
				if e := table.Acquire(0, ann.acquire(key, 0, time.Hour, 0))[0]; e.Kind == Granted {
					guests[key] = e.Token
				}
			}
		}) {
			seen[key]++
		}
		for i := range stays {
			if key := fmt.Sprint("stays ", i); seen[key] != 1 {
				t.Fatalf("seed %d: %s was visited %d times, want 1", seed, key, seen[key])
			}
		}
	}
}

func TestScanIsOrderedByPlace(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann := dial("ann", "ann")
	for i := range 2000 {
		table.Acquire(0, ann.acquire(fmt.Sprint(i), 0, time.Hour, 0))
	}
	all := scanAll(table, 0, func() {})
	after := Place(0)
	for i, key := range all {
		place := table.PlaceOf([]byte(key))
		if place < after {
			t.Fatalf("key %d is out of order", i)
		}
		after = place
	}
}

func TestLookDescribesHolderAndWaiters(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann, bob, cem := dial("ann", "ann"), dial("bob", "bob"), dial("cem", "cem")
	token := table.Acquire(100, ann.acquire("k", 1, time.Minute, 0))[0].Token
	table.Acquire(200, bob.acquire("k", 1, time.Minute, time.Second))
	table.Acquire(300, cem.acquire("k", 1, time.Hour, Forever))
	table.Disconnect(400, bob)

	seen, queue, ok := table.Look(500, []byte("k"), 10)
	if !ok || seen.Token != token || seen.Owner != ann.owner || seen.Age != 400 || seen.Left != time.Minute-400 ||
		seen.Waiters != 2 || seen.Waited != 300 {
		t.Errorf("got %+v, want ann's lock with two waiters", seen)
	}
	if len(queue) != 2 || queue[0].Owner != bob.owner || !queue[0].Away || queue[0].Age != 300 ||
		queue[1].Owner != cem.owner || queue[1].Away || queue[1].Left != Forever {
		t.Errorf("got the queue %+v, want bob (disconnected) and cem", queue)
	}
	if table.Held() != 1 || table.Waiting() != 2 {
		t.Errorf("got %d held and %d waiting, want 1 and 2", table.Held(), table.Waiting())
	}
	table.Release(600, ann.release("k", token))
	table.Release(700, cem.release("k", token+1))
	if seen, _, ok := table.Look(800, []byte("k"), 10); !ok || seen.Token != 0 || seen.Owner != nil || seen.Waiters != 1 {
		t.Errorf("got %+v, %t; want a free key with one waiter", seen, ok)
	}
	if _, _, ok := table.Look(800, []byte("other"), 10); ok {
		t.Error("an unknown key was found")
	}
}

// The queue mixes connected, disconnected and reconnected waiters.
func TestLookReturnsOldestWaiters(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	table.Acquire(0, dial("ann", "ann").acquire("k", 1, time.Hour, 0))
	var want []*Owner
	for i := range 20 {
		bob := dial(fmt.Sprint("bob ", i), "bob")
		want = append(want, bob.owner)
		table.Acquire(0, bob.acquire("k", 1, time.Hour, Forever))
		if i%3 > 0 {
			table.Disconnect(0, bob)
		}
		if i%3 > 1 {
			table.Acquire(0, bob.acquire("k", 1, time.Hour, Forever))
		}
	}
	for limit := range 25 {
		seen, queue, _ := table.Look(0, []byte("k"), limit)
		var got []*Owner
		for _, w := range queue {
			got = append(got, w.Owner)
		}
		if !slices.Equal(got, want[:min(limit, len(want))]) || seen.Waiters != len(want) {
			t.Errorf("the first %d of %d waiters are %+v", limit, seen.Waiters, queue)
		}
	}
}

func TestContendedFindsKeysWithWaiters(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann, bob := dial("ann", "ann"), dial("bob", "bob")
	const contended = 3 * scanBudget
	tokens := make(map[string]uint64)
	for i := range 2 * contended {
		key := fmt.Sprint(i)
		tokens[key] = table.Acquire(0, ann.acquire(key, 0, time.Hour, 0))[0].Token
		if i < contended {
			table.Acquire(Instant(i), bob.acquire(key, 0, time.Hour, time.Hour))
		}
	}
	seen := make(map[string]bool)
	handovers := 0
	for place := -1; ; {
		place = table.Contended(contended, place, func(s *Seen) {
			seen[string(bytes.Clone(s.Key))] = true
			if s.Waiters != 1 {
				t.Errorf("%s has %d waiters", s.Key, s.Waiters)
			}
		})
		if place < 0 {
			break
		}
		for range 10 { // These keys lose their waiters during the walk.
			key := fmt.Sprint(handovers)
			table.Release(contended, ann.release(key, tokens[key]))
			handovers++
		}
	}
	for i := handovers; i < contended; i++ {
		if !seen[fmt.Sprint(i)] {
			t.Errorf("%d is waited for and was not found", i)
		}
	}
	if err := table.Check(); err != nil {
		t.Error(err)
	}
}

// A standby's waiters are all disconnected, so finding the oldest visits each of them.
func TestLongQueuesMakeBatchesSmaller(t *testing.T) {
	t.Parallel()
	const keys, waiters = 50, 100
	table, _ := newTestTable(t)
	for i := range keys * waiters {
		if err := table.FollowQueue(0, &Waiting{
			Key: numbered(i % keys), Owner: &Owner{Client: "ann"}, Tag: uint64(i + 1), Lease: Forever, Left: Forever,
		}); err != nil {
			t.Fatal(err)
		}
	}
	for name, look := range map[string]func(see func(*Seen)) (calls int){
		"Scan": func(see func(*Seen)) (calls int) {
			for place := Place(0); place < End; calls++ {
				place = table.Scan(0, place, anyKey, see)
			}
			return calls
		},
		"Contended": func(see func(*Seen)) (calls int) {
			for place := -1; calls == 0 || place >= 0; calls++ {
				place = table.Contended(0, place, see)
			}
			return calls
		},
	} {
		seen := make(map[string]int)
		calls := look(func(s *Seen) { seen[string(s.Key)]++ })
		if len(seen) != keys {
			t.Errorf("%s finds %d keys, want %d", name, len(seen), keys)
		}
		for key, times := range seen {
			if times != 1 {
				t.Errorf("%s visited %s %d times, want 1", name, key, times)
			}
		}
		if limit := scanBudget + waiters; calls < keys*waiters/limit {
			t.Errorf("%s took only %d calls, want smaller batches", name, calls)
		}
	}
}

// queueDisconnected adds disconnected waiters for a key.
func queueDisconnected(t *testing.T, table *testTable, key []byte, waiters uint64) {
	t.Helper()
	owner := &Owner{Client: "ann"}
	for tag := range waiters {
		if err := table.FollowQueue(0, &Waiting{Key: key, Owner: owner, Tag: tag + 1, Lease: 1, Left: Forever}); err != nil {
			t.Fatal(err)
		}
	}
}

func anyKey([]byte, bool, bool) bool { return true }

func TestKeyThatExhaustsBudgetEndsBatch(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	queueDisconnected(t, table, []byte("a"), scanBudget-1)
	queueDisconnected(t, table, []byte("b"), scanBudget-1)
	place, from := Place(0), -1
	for range 2 {
		scans, contended := 0, 0
		place = table.Scan(0, place, anyKey, func(*Seen) { scans++ })
		from = table.Contended(0, from, func(*Seen) { contended++ })
		if scans != 1 || contended != 1 {
			t.Fatalf("Scan sees %d keys in one call and Contended %d, want 1", scans, contended)
		}
	}
	if place != End || from != -1 {
		t.Errorf("after all keys Scan is at %d and Contended at %d", place, from)
	}
}

// A scan that stopped between them would restart at the first one forever.
func TestKeysOfOnePlaceAreScannedInOneCall(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	numbers := make(map[Place]int)
	for i := 0; table.Waiting() == 0; i++ { // Two of some 80,000 keys share a place.
		place := table.PlaceOf(numbered(i))
		if other, found := numbers[place]; found {
			queueDisconnected(t, table, numbered(i), scanBudget)
			queueDisconnected(t, table, numbered(other), scanBudget)
		}
		numbers[place] = i
	}
	var keys []string
	next := table.Scan(0, 0, anyKey, func(s *Seen) { keys = append(keys, string(s.Key)) })
	if next != End || len(keys) != 2 || !slices.IsSorted(keys) {
		t.Errorf("got %q and next = %d, want both keys in order and End", keys, next)
	}
}

// The test sets the hashes, because a random seed rarely puts a key at the edge of a batch.
func TestScanIncludesKeysAtBatchEdges(t *testing.T) {
	t.Parallel()
	const parts, width = 4, End / 4
	x := newIndex()
	x.resize(parts * scanBudget)
	for part := range Place(parts) {
		for i, hash := range []Place{part * width, (part+1)*width - 2, (part+1)*width - 1} {
			x.move(slot{uint32(hash), x.alloc(fmt.Append(nil, part, i)).id}, new(spareChunks))
		}
	}
	// Only a scan that reads far beyond its part finds this misplaced slot.
	*x.slot(3*scanBudget - 10) = slot{uint32(width), x.alloc([]byte("misplaced")).id}
	for part := range Place(parts) {
		found, next := x.scan(part*width, func(*lock) bool { return true })
		if len(found) != 3 || next != (part+1)*width {
			t.Fatalf("part %d has %d keys and ends at %d", part, len(found), next)
		}
		for i, l := range found {
			if got, want := string(x.key(l)), fmt.Sprint(part, i); got != want {
				t.Errorf("got the key %q, want %q", got, want)
			}
		}
	}
}

func TestLookWithoutDisconnectedWaiters(t *testing.T) {
	t.Parallel()
	table, _, bob, token := withHolder(t)
	if seen, queue, _ := table.Look(0, []byte("key"), 10); seen.Token != token || len(queue) != 0 {
		t.Errorf("got %+v and %+v, want a holder without waiters", seen, queue)
	}
	table.Acquire(100, bob.acquire("key", 1, 10, Forever))
	if seen, _, _ := table.Look(500, []byte("key"), 0); seen.Waited != 400 {
		t.Errorf("the waiter has waited for %d, want 400", seen.Waited)
	}
}

func TestFullScanReadsFirstSlotOnce(t *testing.T) {
	t.Parallel()
	x := newIndex()
	x.move(slot{0, x.alloc([]byte("first")).id}, new(spareChunks))
	if found, next := x.scan(0, func(*lock) bool { return true }); len(found) != 1 || next != End {
		t.Errorf("got %d keys and next = %d, want 1 and End", len(found), next)
	}
}
