package shards

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/test/effort"
)

// acquireAll acquires each key. A repeated key gets a waiter.
func acquireAll(set *Set, keys []string) {
	conn, owner := new(stubConn), new(lockcore.Owner)
	for _, key := range keys {
		s := set.Of([]byte(key))
		now, _ := s.Lock(set.env.Now())
		s.Table.Acquire(now, &lockcore.Acquire{Conn: conn, Owner: owner, Wait: lockcore.Forever, Lease: lockcore.Forever, Key: []byte(key)})
		s.Unlock()
	}
}

// sortAndGroup is the naive twin of Browse. acquires has the number of acquires of each key.
func sortAndGroup(acquires map[string]int, l Listing, delimiter string) (all Directory) {
	for _, key := range slices.Sorted(maps.Keys(acquires)) {
		rest, ok := strings.CutPrefix(key, l.Prefix)
		if !ok || l.Waiting != nil && *l.Waiting != (acquires[key] > 1) {
			continue
		}
		if delimiter != "" {
			rest = strings.SplitAfter(rest, delimiter)[0]
		}
		if all.Total == 0 || all.Entries[len(all.Entries)-1].Name != l.Prefix+rest {
			all.Entries = append(all.Entries, DirectoryEntry{Name: l.Prefix + rest})
		}
		last := &all.Entries[len(all.Entries)-1]
		last.Keys++
		last.Waiters += acquires[key] - 1
		all.Total++
	}
	return all
}

func TestBrowseAgreesWithSortingAllKeys(t *testing.T) {
	t.Parallel()
	set, random, acquires := decidingSet(t), rand.New(rand.NewPCG(1, 2)), make(map[string]int)
	for range 1000 {
		key := make([]byte, 1+random.IntN(7))
		for i := range key {
			key[i] = "ab/:-\xff"[random.IntN(6)]
		}
		acquires[string(key)]++
		acquireAll(set, []string{string(key)})
	}
	for _, delimiter := range []string{"", "/", "::"} {
		for _, l := range []Listing{{Limit: 7}, {Limit: 1000}, {Limit: 1, Prefix: "a/"}, {Limit: 3, Prefix: ":"}, {Limit: 5, Waiting: new(true)}} {
			wantPages(t, set, l, delimiter, sortAndGroup(acquires, l, delimiter))
		}
	}
}

func wantPages(t *testing.T, set *Set, l Listing, delimiter string, all Directory) {
	t.Helper()
	same := func(got, want DirectoryEntry) bool {
		want.Lock = got.Lock
		return got == want && strings.HasPrefix(got.Lock.Key, got.Name)
	}
	left := len(all.Entries)
	for want := range slices.Chunk(all.Entries, l.Limit) {
		left -= len(want)
		got, err := set.Browse(t.Context(), l, delimiter)
		if err != nil || got.Total != all.Total || got.More != (left > 0) || !slices.EqualFunc(got.Entries, want, same) {
			t.Fatalf("%+v by %q: got %+v, %v; want %+v of %d keys", l, delimiter, got, err, want, all.Total)
		}
		l.After = want[len(want)-1].Name
	}
}

func setOfOrders(tb testing.TB, count int) *Set {
	set, keys := decidingSet(tb), make([]string, count)
	for i := range keys {
		keys[i] = fmt.Sprintf("orders-%d/%d", i%20, i)
	}
	acquireAll(set, keys)
	return set
}

func TestBrowseDoesNotAllocatePerKey(t *testing.T) {
	const keys = 100_000 // Each shard needs several batches.
	set := setOfOrders(t, keys)
	for _, delimiter := range []string{"", "/"} {
		var page Directory
		allocations := testing.AllocsPerRun(1, func() { page, _ = set.Browse(t.Context(), Listing{Limit: 50}, delimiter) })
		if page.Total != keys || allocations > keys/20 {
			t.Errorf("by %q: got %d keys with %v allocations, want %d with at most %d", delimiter, page.Total, allocations, keys, keys/20)
		}
	}
}

// pauseWatcher counts the keys that a search reads between two pauses in which no shard is locked. The
// search checks its context in those pauses.
type pauseWatcher struct {
	context.Context
	set          *Set
	run, longest int
}

func (w *pauseWatcher) Includes([]byte) bool {
	w.run++
	w.longest = max(w.longest, w.run)
	return true
}

func (w *pauseWatcher) Err() error {
	for i := range w.set.shards {
		w.set.shards[i].Read(func() {})
	}
	w.run = 0
	return nil
}

func TestSearchOfAMillionKeysLocksAShardOnlyForABatch(t *testing.T) {
	effort.SkipIfQuick(t)
	const keys, maxBatch = 1_000_000, 2000
	w := &pauseWatcher{Context: t.Context(), set: setOfOrders(t, keys)}
	page, err := w.set.Browse(w, Listing{Limit: 50, Contains: "ders-", May: w}, "")
	if err != nil || page.Total != keys || w.longest > maxBatch {
		t.Errorf("got %d keys (%v), up to %d without a pause; want %d and at most %d", page.Total, err, w.longest, keys, maxBatch)
	}
}

func TestBrowseHonorsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := decidingSet(t).Browse(ctx, Listing{Limit: 1}, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

func BenchmarkBrowseMillionKeys(b *testing.B) {
	const keys = 1_000_000
	set := setOfOrders(b, keys)
	for name, delimiter := range map[string]string{"sorted": "", "grouped": "/"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if page, err := set.Browse(b.Context(), Listing{Limit: 50}, delimiter); err != nil || page.Total != keys {
					b.Fatalf("got %d keys, %v; want %d", page.Total, err, keys)
				}
			}
		})
	}
}
