package lockcore

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
)

// Key lengths straddle maxShortKey, pages have one or many owners, and the number of locks
// rises and falls.
func TestSlabMatchesMap(t *testing.T) {
	t.Parallel()
	type given struct {
		key   string
		owner *Owner
	}
	for seed := range scaled[uint64](20) {
		random := rand.New(rand.NewPCG(seed, 1))
		s, reference := newSlab(), make(map[*lock]given)
		owners := make([]Owner, []int{2, 3 * perPage, 1, 10, perPage}[seed%5])
		for step := range 20_000 {
			if grows := step/2000%2 == 0; random.IntN(4) == 0 == grows {
				for l := range reference { // any of them
					delete(reference, l)
					s.clearOwner(l)
					s.free(l)
					break
				}
			} else {
				g := given{strings.Repeat("k", maxShortKey-2) + "012345"[:random.IntN(6)], &owners[random.IntN(len(owners))]}
				l := s.alloc([]byte(g.key))
				if _, taken := reference[l]; taken || s.at(l.id) != l {
					t.Fatalf("seed %d: lock %d is not a new one", seed, l.id)
				}
				s.setOwner(l, g.owner)
				reference[l] = g
			}
		}
		for l, want := range reference {
			if got := (given{string(s.key(l)), s.owner(l)}); got != want {
				t.Fatalf("seed %d: a lock has %v, want %v", seed, got, want)
			}
		}
		checkPages(t, &s, len(reference))
	}
}

func (s *slab) pageCount() int { return len(s.pages) - 1 - len(s.vacant) }

// checkPages recounts the slab's pages and locks.
func checkPages(t *testing.T, s *slab, locks int) {
	t.Helper()
	pages, used, open := 0, 0, 0
	for number, p := range s.pages {
		if p == nil {
			continue
		}
		pages++
		owned := 0
		for _, n := range p.owned {
			owned += int(n)
		}
		if owned != int(p.used) {
			t.Errorf("page %d has owners of %d locks, not of %d", number, owned, p.used)
		}
		for at := range perPage {
			if p.taken[at/wordBits]>>(at%wordBits)&1 == 1 {
				used++
			} else if p.locks[at] != (lock{}) {
				t.Errorf("page %d has not cleared a freed lock", number)
			}
		}
		if p.used != 0 && p.used != perPage {
			open++
			if s.open[p.place] != p {
				t.Errorf("page %d is misplaced in the open list", number)
			}
		}
	}
	keys := 0
	for _, b := range s.keys.blocks {
		if b != nil {
			keys += int(b.used)
		}
	}
	if keys != locks {
		t.Errorf("%d keys are stored for %d locks", keys, locks)
	}
	if used != locks || open != len(s.open) || pages+len(s.vacant) != len(s.pages)-1 {
		t.Errorf("%d locks for %d; %d open pages of %d; %d pages and %d vacant of %d",
			used, locks, len(s.open), open, pages, len(s.vacant), len(s.pages)-1)
	}
}

func TestSlabFreesEmptyPages(t *testing.T) {
	t.Parallel()
	s := newSlab()
	locks := make([]*lock, 100*perPage)
	for i := range locks {
		locks[i] = s.alloc(numbered(i))
	}
	for _, l := range locks {
		s.free(l)
	}
	checkPages(t, &s, 0)
	if pages := len(s.pages) - 1 - len(s.vacant); pages != 1 || s.empty == nil {
		t.Errorf("an empty slab has %d pages, want 1", pages)
	}
}

// A new key must not reuse a slot while an effect still points at the old key.
// Guards against the bug in https://github.com/0chain/blobber/pull/552
func TestEffectKeysSurviveMassExpiry(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	l := dial("ann", "ann")
	const many = 3 * recentKeys
	for round := range 3 {
		now := Instant(10 * round)
		for i := range many {
			table.Acquire(now, &Acquire{Conn: l, Owner: l.owner, Lease: time.Duration(5), Key: numbered(i)})
		}
		another := string(numbered(many)) // Only a key of about the same length can reuse a cell.
		effects := table.Acquire(now+5, l.acquire(another, 0, 1, 0))
		if len(effects) != many+1 {
			t.Fatalf("%d effects, want %d", len(effects), many+1)
		}
		for i, e := range effects[:many] {
			if e.Kind != Expired || !bytes.Equal(e.Key, numbered(i)) {
				t.Fatalf("effect %d is about %s", i, e.Key)
			}
		}
		if string(effects[many].Key) != another {
			t.Errorf("%s was granted", effects[many].Key)
		}
		check(t, table)
	}
}

// A standby's table never runs a command, so the Follow methods must free the slots.
func TestStandbyFreesReleasedLocks(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	owner := &Owner{Client: "ann"}
	for i := range uint64(20 * recentKeys) {
		key := numbered(int(i))
		if err := table.FollowGrant(0, &Held{Key: key, Token: i + 1, Owner: owner, Lease: 1, Left: 1}); err != nil {
			t.Fatal(err)
		}
		table.FollowRelease(key, i+1)
	}
	if pages := len(table.locks.pages) - 1; pages != 1 {
		t.Errorf("%d pages for one lock at a time", pages)
	}
}

// The garbage collector takes three times as long if it has to look into pages.
func TestPagesHaveNoPointers(t *testing.T) {
	t.Parallel()
	types := []reflect.Type{reflect.TypeFor[lock]()}
	for i := 0; i < len(types); i++ {
		switch in := types[i]; in.Kind() {
		case reflect.Struct:
			for field := range in.Fields() {
				types = append(types, field.Type)
			}
		case reflect.Array:
			types = append(types, in.Elem())
		case reflect.Pointer, reflect.Slice, reflect.String, reflect.Map, reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer:
			t.Errorf("a page contains a %s", in)
		}
	}
}

func TestSlabReusesPageNumbers(t *testing.T) {
	t.Parallel()
	s := newSlab()
	locks := make([]*lock, 2*perPage+1)
	for range 3 {
		for i := range locks {
			locks[i] = s.alloc(nil)
		}
		if s.pageCount() != 3 || len(s.vacant) != 0 {
			t.Fatalf("%d pages and %d unused numbers, want 3 and 0", s.pageCount(), len(s.vacant))
		}
		for _, l := range locks {
			s.free(l)
		}
	}
}
