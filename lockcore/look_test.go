package lockcore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// scanAll goes over all keys and returns them in the order they are handed out.
func scanAll(table *audited, now Instant, between func()) (keys []string) {
	for place := Place(0); place < End; between() {
		place = table.Scan(now, place, anyKey, func(s *Seen) { keys = append(keys, string(s.Key)) })
	}
	return keys
}

func TestAScanHandsOutEveryKeyOnce(t *testing.T) {
	t.Parallel()
	for _, count := range []int{0, 1, 70, 5000} {
		table, _ := newRoomy(t)
		ann := dial("ann", "ann")
		var want []string
		for i := range count {
			key := fmt.Sprintf("key %d", i)
			want = append(want, key)
			table.Acquire(0, ann.acquire(key, uint64(i+1), time.Hour, 0))
		}
		table.Release(0, ann.release("key 0", 1)) // idle, and so not there
		if count > 0 {
			want = want[1:]
		}
		got := scanAll(table, 0, func() {})
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("of %d keys held, %d were handed out", len(want), len(got))
		}
	}
}

// Others come and go, and the index grows and shrinks, while somebody looks.
func TestAScanHandsOutWhatStaysOnce(t *testing.T) {
	t.Parallel()
	for seed := range scaled[uint64](20) {
		table, _ := newRoomy(t)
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
				t.Fatalf("seed %d: %s was handed out %d times", seed, key, seen[key])
			}
		}
	}
}

// The keys of a page come behind the last one of the page before.
func TestAScanGoesOnBehindAKey(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	ann := dial("ann", "ann")
	for i := range 2000 {
		table.Acquire(0, ann.acquire(fmt.Sprint(i), 0, time.Hour, 0))
	}
	all := scanAll(table, 0, func() {})
	after := Place(0)
	for i, key := range all {
		place := table.PlaceOf([]byte(key))
		if place < after {
			t.Fatalf("key %d of the scan stands before the one before it", i)
		}
		after = place
	}
}

func TestATableTellsWhatItKnowsOfAKey(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	ann, bob, cem := dial("ann", "ann"), dial("bob", "bob"), dial("cem", "cem")
	token := table.Acquire(100, ann.acquire("k", 1, time.Minute, 0))[0].Token
	table.Acquire(200, bob.acquire("k", 1, time.Minute, time.Second))
	table.Acquire(300, cem.acquire("k", 1, time.Hour, Forever))
	table.Disconnect(400, bob)

	seen, queue, ok := table.Look(500, []byte("k"), 10)
	if !ok || seen.Token != token || seen.Owner != ann.owner || seen.Age != 400 || seen.Left != time.Minute-400 ||
		seen.Waiters != 2 || seen.Waited != 300 {
		t.Errorf("the key looks like %+v", seen)
	}
	if len(queue) != 2 || queue[0].Owner != bob.owner || !queue[0].Away || queue[0].Age != 300 ||
		queue[1].Owner != cem.owner || queue[1].Away || queue[1].Left != Forever {
		t.Errorf("its queue looks like %+v", queue)
	}
	if table.Held() != 1 || table.Waiting() != 2 {
		t.Errorf("%d held, %d wait", table.Held(), table.Waiting())
	}
	table.Release(600, ann.release("k", token))
	table.Release(700, cem.release("k", token+1))
	if seen, _, ok := table.Look(800, []byte("k"), 10); !ok || seen.Token != 0 || seen.Owner != nil || seen.Waiters != 1 {
		t.Errorf("a key that only somebody away waits for looks like %+v, %t", seen, ok)
	}
	if _, _, ok := table.Look(800, []byte("other"), 10); ok {
		t.Error("a key that nobody knows was found")
	}
}

// Whoever waits may be away, or have come back, wherever it stands in the queue.
func TestTheHeadOfAQueueIsTheFirstOfAll(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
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
	for most := range 25 {
		seen, queue, _ := table.Look(0, []byte("k"), most)
		var got []*Owner
		for _, w := range queue {
			got = append(got, w.Owner)
		}
		if !slices.Equal(got, want[:min(most, len(want))]) || seen.Waiters != len(want) {
			t.Errorf("the first %d of %d waiters are %+v", most, seen.Waiters, queue)
		}
	}
}

func TestWhatIsWaitedForIsFoundWithoutAScan(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	ann, bob := dial("ann", "ann"), dial("bob", "bob")
	const contended = 3 * scanned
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
		for range 10 { // These stop being waited for while somebody looks.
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

// On a standby everybody who waits is away, and all of them are looked at to tell who has
// waited longest.
func TestKeysWithLongQueuesAreSeenAFewAtATime(t *testing.T) {
	t.Parallel()
	const keys, waiters = 50, 100
	table, _ := newRoomy(t)
	for i := range keys * waiters {
		if err := table.FollowQueue(0, &Waiting{
			Key: numbered(i % keys), Owner: &Owner{Client: "ann"}, Tag: uint64(i + 1), Lease: Forever, Left: Forever,
		}); err != nil {
			t.Fatal(err)
		}
	}
	for name, look := range map[string]func(see func(*Seen)) (calls int){
		"a scan": func(see func(*Seen)) (calls int) {
			for place := Place(0); place < End; calls++ {
				place = table.Scan(0, place, anyKey, see)
			}
			return calls
		},
		"what is waited for": func(see func(*Seen)) (calls int) {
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
				t.Errorf("%s hands out %s %d times", name, key, times)
			}
		}
		if most := scanned + waiters; calls < keys*waiters/most {
			t.Errorf("%s looks at all who wait in %d calls", name, calls)
		}
	}
}

// queueAway adds so many absent waiters for a key.
func queueAway(t *testing.T, table *audited, key []byte, waiters uint64) {
	t.Helper()
	owner := &Owner{Client: "ann"}
	for tag := range waiters {
		if err := table.FollowQueue(0, &Waiting{Key: key, Owner: owner, Tag: tag + 1, Lease: 1, Left: Forever}); err != nil {
			t.Fatal(err)
		}
	}
}

func anyKey([]byte, bool, bool) bool { return true }

func TestAKeyThatUsesUpTheBudgetOfACallIsSeenAlone(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	queueAway(t, table, []byte("a"), scanned-1)
	queueAway(t, table, []byte("b"), scanned-1)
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

// A scan that stopped between them would start at the first one again, for ever.
func TestKeysOfOnePlaceAreScannedInOneCall(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	numbers := make(map[Place]int)
	for i := 0; table.Waiting() == 0; i++ { // Two of some 80,000 keys share a place.
		place := table.PlaceOf(numbered(i))
		if other, found := numbers[place]; found {
			queueAway(t, table, numbered(i), scanned)
			queueAway(t, table, numbered(other), scanned)
		}
		numbers[place] = i
	}
	var keys []string
	next := table.Scan(0, 0, anyKey, func(s *Seen) { keys = append(keys, string(s.Key)) })
	if next != End || len(keys) != 2 || !slices.IsSorted(keys) {
		t.Errorf("the scan sees %q and goes on at %d", keys, next)
	}
}

// The hashes are chosen here, because a random seed rarely puts a key at the edge of a part.
func TestEachPartOfAScanHasTheKeysAtItsEdges(t *testing.T) {
	t.Parallel()
	const parts, width = 4, End / 4
	x := newIndex()
	x.resize(parts * scanned)
	for part := range Place(parts) {
		for i, hash := range []Place{part * width, (part+1)*width - 2, (part+1)*width - 1} {
			x.put(slot{uint32(hash), x.take(fmt.Append(nil, part, i)).id})
		}
	}
	// Only a scan that reads far beyond its part finds this misplaced slot.
	x.slots[3*scanned-10] = slot{uint32(width), x.take([]byte("misplaced")).id}
	for part := range Place(parts) {
		found, next := x.from(part*width, func(*lock) bool { return true })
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

func TestALookAtAKeyWithoutAbsentWaiters(t *testing.T) {
	t.Parallel()
	table, _, bob, token := steady(t)
	if seen, queue, _ := table.Look(0, []byte("key"), 10); seen.Token != token || len(queue) != 0 {
		t.Errorf("a key without waiters looks like %+v, %+v", seen, queue)
	}
	table.Acquire(100, bob.acquire("key", 1, 10, Forever))
	if seen, _, _ := table.Look(500, []byte("key"), 0); seen.Waited != 400 {
		t.Errorf("the waiter has waited for %d, want 400", seen.Waited)
	}
}

func TestAScanOfAWholeIndexReadsItsFirstSlotOnce(t *testing.T) {
	t.Parallel()
	x := newIndex()
	x.put(slot{0, x.take([]byte("first")).id})
	if found, next := x.from(0, func(*lock) bool { return true }); len(found) != 1 || next != End {
		t.Errorf("the scan finds %d keys and ends at %d", len(found), next)
	}
}
