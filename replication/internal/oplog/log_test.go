package oplog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// numbered returns a unique entry for index i, padded by size bytes.
func numbered(i uint64, size int) *Entry {
	key := fmt.Appendf(nil, "%020d", i)
	return &Entry{Kind: Released, Key: append(key, make([]byte, size)...), Token: i + 1}
}

// fill appends entries up to index last.
func fill(l *Log, last uint64, size int) {
	for n := l.Last() + 1; n <= last; n++ {
		l.AppendRaw(AppendEntry(nil, numbered(n, size)))
	}
}

// readAll reads to the end of the log and returns the indexes of the entries.
func readAll(t *testing.T, l *Log, r *Reader) (indexes []uint64) {
	t.Helper()
	for {
		raw, count, ok := l.Read(r, nil, 1000)
		if !ok {
			t.Fatalf("fell behind at %d", r.Index)
		}
		if count == 0 {
			return indexes
		}
		for len(raw) > 0 {
			var e Entry
			rest, err := ReadEntry(raw, &e, nil)
			if err != nil {
				t.Fatal(err)
			}
			indexes = append(indexes, e.Token-1)
			raw = rest
			count--
		}
		if count != 0 {
			t.Fatalf("the count is wrong by %d", count)
		}
	}
}

func TestLogIndexesStartAfterReset(t *testing.T) {
	var l Log
	l.Reset(7, 100)
	if l.Has(7, 99) || !l.Has(7, 100) || l.Has(7, 101) || l.Has(6, 100) {
		t.Error("empty log: want Has to be true only at its start")
	}
	fill(&l, 103, 0)
	if generation, last := l.End(); generation != 7 || last != 103 || l.Last() != 103 {
		t.Errorf("the log ends at index %d of generation %d, want 103 of 7", last, generation)
	}
	if got := readAll(t, &l, &Reader{Generation: 7, Index: 101}); !slices.Equal(got, []uint64{102, 103}) {
		t.Errorf("got %v, want [102 103]", got)
	}
	l.Reset(8, 0)
	if l.Has(7, 103) || l.Last() != 0 || l.AppendRaw(AppendEntry(nil, numbered(1, 0))) != 1 {
		t.Error("Reset did not start an empty log")
	}
}

func TestLogAppendsEncodedEntries(t *testing.T) {
	var l Log
	raw := AppendEntry(nil, numbered(1, 10))
	if n := l.AppendRaw(raw); n != 1 {
		t.Errorf("got index %d, want 1", n)
	}
	if out, count, ok := l.Read(new(Reader), []byte("x"), 1); !ok || count != 1 || !bytes.Equal(out[1:], raw) {
		t.Errorf("Read = %q, %d, %t; want the appended entry", out, count, ok)
	}
}

func TestLogDropsEntriesBeyondTail(t *testing.T) {
	l := Log{Tail: 4 * chunkSize}
	slow, quick := Reader{}, Reader{}
	fill(&l, 10, 1000)
	readAll(t, &l, &slow)
	for last := uint64(100); last <= 2000; last += 100 {
		fill(&l, last, 1000)
		if got := readAll(t, &l, &quick); got[len(got)-1] != last {
			t.Fatalf("read up to %d of %d", got[len(got)-1], last)
		}
	}
	if _, count, ok := l.Read(&slow, nil, 1000); ok || count != 0 || l.Has(0, slow.Index) {
		t.Errorf("reader at index %d of 2000: got %d entries and ok = %t, want none and false", slow.Index, count, ok)
	}
	first := l.Last()
	for l.Has(0, first-1) {
		first--
	}
	kept := readAll(t, &l, &Reader{Index: first})
	if size := len(kept) * 1030; size < l.Tail/2 || size > l.Tail+2*chunkSize {
		t.Errorf("the log retains %d entries of about %d bytes in all, want about Tail bytes", len(kept), size)
	}
}

func TestLogKeepsAWholeTailInEveryGeneration(t *testing.T) {
	l := Log{Tail: 8 * chunkSize}
	const size, last = 1000, 2000
	tail := uint64(l.Tail / size)
	for generation := range uint64(3) {
		l.Reset(generation, 0)
		fill(&l, last, size)
		if !l.Has(generation, last-tail*3/4) || l.Has(generation, last-2*tail) {
			t.Errorf("generation %d does not keep about %d entries", generation, tail)
		}
	}
}

func TestLogRecordsEveryChangeOfABatch(t *testing.T) {
	var l Log
	query := lockcore.Effect{Kind: lockcore.Queried, Key: []byte("k")}
	release := func(index uint64) lockcore.Effect {
		return lockcore.Effect{Kind: lockcore.Released, Owner: &lockcore.Owner{}, Key: []byte("k"), Token: index + 1}
	}
	entries, count := AppendEffects(nil, []lockcore.Effect{release(1), query, release(2), release(3), query})
	if last := l.AppendRaw(entries); last != 3 || count != 3 {
		t.Errorf("three releases: got %d entries up to index %d, want 3 and 3", count, last)
	}
	if last := l.AppendRaw(nil); last != 3 {
		t.Errorf("no entry: got the index %d, want 3", last)
	}
	if got := readAll(t, &l, &Reader{}); !slices.Equal(got, []uint64{1, 2, 3}) {
		t.Errorf("got %v, want [1 2 3]", got)
	}
}

func TestDiscardingLogOnlyCounts(t *testing.T) {
	var l Log
	fill(&l, 5, 0)
	l.Keep(false)
	fill(&l, 9, 0)
	l.AppendRaw(AppendEntry(nil, numbered(10, 0)))
	if l.Last() != 10 || l.Has(0, 9) || !l.Has(0, 10) || l.bytes != 0 || len(l.chunks) != 0 {
		t.Errorf("got last index %d and %d bytes, want 10 and 0", l.Last(), l.bytes)
	}
	l.Keep(true)
	fill(&l, 12, 0)
	if got := readAll(t, &l, &Reader{Index: 10}); !slices.Equal(got, []uint64{11, 12}) {
		t.Errorf("got %v, want [11 12]", got)
	}
}

// model is a reference log that retains everything.
type model struct {
	generation, before uint64
	entries            [][]byte
}

func (w *model) last() uint64 { return w.before + uint64(len(w.entries)) }

// after returns the count entries after index, concatenated.
func (w *model) after(index uint64, count uint64) []byte {
	from := index - w.before
	return bytes.Join(w.entries[from:from+count], nil)
}

// Several readers read at random while the log is appended to, reset and emptied.
func TestLogMatchesModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		d := rand.New(rand.NewPCG(seed, 0))
		l := Log{Tail: (1 + d.IntN(4)) * chunkSize}
		w := model{}
		readers := make([]Reader, 5)
		for range 2000 {
			switch roll := d.IntN(1000); {
			case roll < 700:
				e := AppendEntry(nil, numbered(w.last()+1, d.IntN(900)))
				w.entries = append(w.entries, e)
				if n := l.AppendRaw(e); n != w.last() {
					t.Fatalf("seed %d: index %d, want %d", seed, n, w.last())
				}
			case roll < 990:
				readSome(t, seed, &l, &w, &readers[d.IntN(len(readers))], 1+d.IntN(20_000))
			case roll < 996:
				index := w.before + uint64(d.IntN(len(w.entries)+2))
				readers[d.IntN(len(readers))] = Reader{Generation: w.generation, Index: index}
			case roll < 998:
				w = model{generation: w.generation + 1, before: d.Uint64N(1000)}
				l.Reset(w.generation, w.before)
			default:
				l.Keep(false)
				l.Keep(true)
			}
		}
	}
}

// readSome compares one read with the model. A reader that has fallen behind restarts at the end.
func readSome(t *testing.T, seed uint64, l *Log, w *model, r *Reader, limit int) {
	t.Helper()
	before, has := r.Index, l.Has(r.Generation, r.Index)
	out, count, ok := l.Read(r, nil, limit)
	switch {
	case ok != has:
		t.Fatalf("seed %d: index %d: Has = %t, but Read returned ok = %t", seed, before, has, ok)
	case !ok:
		*r = Reader{Generation: w.generation, Index: l.Last()}
	case r.Index != before+count || count == 0 && before < w.last() || len(out) > limit+maxEntry:
		t.Fatalf("seed %d: %d entries (%d bytes) after %d of %d, now at %d", seed, count, len(out), before, w.last(), r.Index)
	case !bytes.Equal(out, w.after(before, count)):
		t.Fatalf("seed %d: the entries after %d differ from the model's", seed, before)
	}
}

// BenchmarkRecord measures what an acquire and a release add to the work of a shard.
func BenchmarkRecord(b *testing.B) {
	var l Log
	owner := &lockcore.Owner{Addr: "127.0.0.1:54321"}
	key := []byte("bench/key-000017")
	const token = 1928545113132236801
	granted := []lockcore.Effect{{
		Kind: lockcore.Granted, Owner: owner, Key: key, Token: token, Lease: time.Hour, Term: time.Hour,
	}}
	released := []lockcore.Effect{{Kind: lockcore.Released, Owner: owner, Key: key, Token: token}}
	var entries []byte
	for b.Loop() {
		entries, _ = AppendEffects(entries[:0], granted)
		l.AppendRaw(entries)
		entries, _ = AppendEffects(entries[:0], released)
		l.AppendRaw(entries)
	}
}
