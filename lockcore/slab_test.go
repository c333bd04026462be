package lockcore

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
)

// The reference is a Go map. Keys are as long as there is room in a lock, or longer, a page
// has one owner or many, and the number of locks goes up and down.
func TestASlabKeepsWhatItWasGiven(t *testing.T) {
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
					s.disown(l)
					s.giveBack(l)
					break
				}
			} else {
				g := given{strings.Repeat("k", shortKey-2) + "012345"[:random.IntN(6)], &owners[random.IntN(len(owners))]}
				l := s.take([]byte(g.key))
				if _, taken := reference[l]; taken || s.at(l.id) != l {
					t.Fatalf("seed %d: lock %d is not a new one", seed, l.id)
				}
				s.own(l, g.owner)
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

// checkPages counts pages and locks anew.
func checkPages(t *testing.T, s *slab, locks int) {
	t.Helper()
	there, used, open := 0, 0, 0
	for number, p := range s.pages {
		if p == nil {
			if r := s.refs[number]; r.long != nil || r.owners != nil {
				t.Errorf("page %d is gone, and what it referred to is there", number)
			}
			continue
		}
		there++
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
			} else if long := s.refs[number].long; p.locks[at] != (lock{}) || long != nil && long[at] != nil {
				t.Errorf("page %d holds on to a lock that ended", number)
			}
		}
		if p.used != 0 && p.used != perPage {
			open++
			if s.open[p.place] != p {
				t.Errorf("page %d is not where it should be", number)
			}
		}
	}
	if used != locks || open != len(s.open) || there+len(s.vacant) != len(s.pages)-1 {
		t.Errorf("%d locks for %d; %d open pages of %d; %d pages and %d vacant of %d",
			used, locks, len(s.open), open, there, len(s.vacant), len(s.pages)-1)
	}
}

func TestASlabGivesItsPagesBack(t *testing.T) {
	t.Parallel()
	s := newSlab()
	locks := make([]*lock, 100*perPage)
	for i := range locks {
		locks[i] = s.take(numbered(i))
	}
	for _, l := range locks {
		s.giveBack(l)
	}
	checkPages(t, &s, 0)
	if there := len(s.pages) - 1 - len(s.vacant); there != 1 || s.empty == nil {
		t.Errorf("%d pages are kept for nothing", there)
	}
}

// A key that is new takes the place of one that was dropped, but not while that one's
// effects are read.
func TestTheKeysOfEffectsAreRightHoweverManyLocksEnded(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	l := dial("ann", "ann")
	const many = 3 * idleSlots
	for round := range 3 {
		now := Instant(10 * round)
		for i := range many {
			table.Acquire(now, &Acquire{Conn: l, Owner: l.owner, Lease: time.Duration(5), Key: numbered(i)})
		}
		effects := table.Acquire(now+5, l.acquire("another", 0, 1, 0))
		if len(effects) != many+1 {
			t.Fatalf("%d effects, want %d", len(effects), many+1)
		}
		for i, e := range effects[:many] {
			if e.Kind != Expired || !bytes.Equal(e.Key, numbered(i)) {
				t.Fatalf("effect %d is about %s", i, e.Key)
			}
		}
		if string(effects[many].Key) != "another" {
			t.Errorf("%s was granted", effects[many].Key)
		}
		check(t, table)
	}
}

// A table that follows is told of ends without a call that has effects.
func TestATableThatFollowsGivesItsLocksBack(t *testing.T) {
	t.Parallel()
	table, _ := newRoomy(t)
	owner := &Owner{Client: "ann"}
	for i := range uint64(20 * idleSlots) {
		key := numbered(int(i))
		if err := table.FollowGrant(0, &Held{Key: key, Token: i + 1, Owner: owner, Lease: 1, Left: 1}); err != nil {
			t.Fatal(err)
		}
		table.FollowRelease(key, i+1)
	}
	if pages := len(table.locks.pages) - 1; pages > idleSlots/perPage+2 {
		t.Errorf("%d pages for %d idle locks", pages, idleSlots)
	}
}

// The garbage collector takes three times as long if it has to look into pages.
func TestPagesHaveNoPointers(t *testing.T) {
	t.Parallel()
	types := []reflect.Type{reflect.TypeFor[page]()}
	for i := 0; i < len(types); i++ {
		switch in := types[i]; in.Kind() {
		case reflect.Struct:
			for field := range in.Fields() {
				types = append(types, field.Type)
			}
		case reflect.Array:
			types = append(types, in.Elem())
		case reflect.Pointer, reflect.Slice, reflect.String, reflect.Map, reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer:
			t.Errorf("there is a %s", in)
		}
	}
}

func TestASlabReusesItsPageNumbersAfterEveryPeak(t *testing.T) {
	t.Parallel()
	s := newSlab()
	locks := make([]*lock, 2*perPage+1)
	for range 3 {
		for i := range locks {
			locks[i] = s.take(nil)
		}
		if s.there() != 3 || len(s.vacant) != 0 {
			t.Fatalf("%d pages and %d unused numbers, want 3 and 0", s.there(), len(s.vacant))
		}
		if s.isNext(locks[0]) || !s.isNext(locks[2*perPage]) {
			t.Error("the only page with room is not the next one")
		}
		for _, l := range locks {
			s.giveBack(l)
		}
	}
}
