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

// numbered is an entry that differs from all others, of about so many bytes.
func numbered(i uint64, size int) *Entry {
	key := fmt.Appendf(nil, "%020d", i)
	return &Entry{Kind: Released, Key: append(key, make([]byte, size)...), Token: i + 1}
}

// fill appends entries up to the number last.
func fill(l *Log, last uint64, size int) {
	for n := l.Last() + 1; n <= last; n++ {
		l.Append(numbered(n, size))
	}
}

// readAll reads on from a place, and returns the numbers of the entries.
func readAll(t *testing.T, l *Log, r *Reader) (numbers []uint64) {
	t.Helper()
	for {
		raw, count, ok := l.Read(r, nil, 1000)
		if !ok {
			t.Fatalf("fell behind at %d", r.Index)
		}
		if count == 0 {
			return numbers
		}
		for len(raw) > 0 {
			var e Entry
			rest, err := ReadEntry(raw, &e, nil)
			if err != nil {
				t.Fatal(err)
			}
			numbers = append(numbers, e.Token-1)
			raw = rest
			count--
		}
		if count != 0 {
			t.Fatalf("the count is wrong by %d", count)
		}
	}
}

func TestLogNumbersEntriesFromWhereItBegins(t *testing.T) {
	var l Log
	l.Reset(7, 100)
	if l.Has(7, 99) || !l.Has(7, 100) || l.Has(7, 101) || l.Has(6, 100) {
		t.Error("an empty log has other entries than none")
	}
	fill(&l, 103, 0)
	if generation, last := l.End(); generation != 7 || last != 103 || l.Last() != 103 {
		t.Errorf("it ends at %d of %d", last, generation)
	}
	if got := readAll(t, &l, &Reader{Generation: 7, Index: 101}); !slices.Equal(got, []uint64{102, 103}) {
		t.Errorf("after 101 come %v", got)
	}
	l.Reset(8, 0)
	if l.Has(7, 103) || l.Last() != 0 || l.Append(numbered(1, 0)) != 1 {
		t.Error("a new generation does not begin anew")
	}
}

func TestLogTakesEntriesThatAreEncoded(t *testing.T) {
	var l Log
	raw := AppendEntry(nil, numbered(1, 10))
	if n := l.AppendRaw(raw); n != 1 {
		t.Errorf("it is number %d", n)
	}
	if out, count, ok := l.Read(new(Reader), []byte("x"), 1); !ok || count != 1 || !bytes.Equal(out[1:], raw) {
		t.Errorf("read %q, %d entries, %t", out, count, ok)
	}
}

// A log keeps about as much as it is told, and whoever is behind that finds out.
func TestLogDropsWhatIsOld(t *testing.T) {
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
		t.Errorf("after number %d of 2000 come %d entries, ok %t", slow.Index, count, ok)
	}
	first := l.Last()
	for l.Has(0, first-1) {
		first--
	}
	kept := readAll(t, &l, &Reader{Index: first})
	if size := len(kept) * 1030; size < l.Tail/2 || size > l.Tail+2*chunkSize {
		t.Errorf("%d entries are kept, about %d bytes", len(kept), size)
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
	release := func(number uint64) lockcore.Effect {
		return lockcore.Effect{Kind: lockcore.Released, Owner: &lockcore.Owner{}, Key: []byte("k"), Token: number + 1}
	}
	if last, added := l.Record([]lockcore.Effect{release(1), query, release(2), release(3), query}); last != 3 || !added {
		t.Errorf("three releases: Record returned %d, %t", last, added)
	}
	if last, added := l.Record([]lockcore.Effect{query}); last != 3 || added {
		t.Errorf("a query after them: Record returned %d, %t", last, added)
	}
	if got := readAll(t, &l, &Reader{}); !slices.Equal(got, []uint64{1, 2, 3}) {
		t.Errorf("the log has the entries %v", got)
	}
}

// A log that nobody may read counts, and holds nothing.
func TestLogThatIsNotKept(t *testing.T) {
	var l Log
	fill(&l, 5, 0)
	l.Keep(false)
	fill(&l, 9, 0)
	l.AppendRaw(AppendEntry(nil, numbered(10, 0)))
	if l.Last() != 10 || l.Has(0, 9) || !l.Has(0, 10) || l.bytes != 0 || len(l.chunks) != 0 {
		t.Errorf("it ends at %d and keeps %d bytes", l.Last(), l.bytes)
	}
	l.Keep(true)
	fill(&l, 12, 0)
	if got := readAll(t, &l, &Reader{Index: 10}); !slices.Equal(got, []uint64{11, 12}) {
		t.Errorf("after 10 come %v", got)
	}
}

// twin is a log that keeps everything and is simple enough to be right.
type twin struct {
	generation, before uint64
	entries            [][]byte
}

func (w *twin) last() uint64 { return w.before + uint64(len(w.entries)) }

// after returns the entries after a number, one after the other.
func (w *twin) after(number uint64, count uint64) []byte {
	from := number - w.before
	return bytes.Join(w.entries[from:from+count], nil)
}

// TestLogAgainstATwin has many readers read at random from a log that is written,
// begun anew and not kept at random.
func TestLogAgainstATwin(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		d := rand.New(rand.NewPCG(seed, 0))
		l := Log{Tail: (1 + d.IntN(4)) * chunkSize}
		w := twin{}
		readers := make([]Reader, 5)
		for range 2000 {
			switch roll := d.IntN(1000); {
			case roll < 700:
				e := AppendEntry(nil, numbered(w.last()+1, d.IntN(900)))
				w.entries = append(w.entries, e)
				if n := l.AppendRaw(e); n != w.last() {
					t.Fatalf("seed %d: number %d, want %d", seed, n, w.last())
				}
			case roll < 990:
				readSome(t, seed, &l, &w, &readers[d.IntN(len(readers))], 1+d.IntN(20_000))
			case roll < 996:
				number := w.before + uint64(d.IntN(len(w.entries)+2))
				readers[d.IntN(len(readers))] = Reader{Generation: w.generation, Index: number}
			case roll < 998:
				w = twin{generation: w.generation + 1, before: d.Uint64N(1000)}
				l.Reset(w.generation, w.before)
			default:
				l.Keep(false)
				l.Keep(true)
			}
		}
	}
}

// readSome compares what a reader gets. One that has fallen behind starts at the end.
func readSome(t *testing.T, seed uint64, l *Log, w *twin, r *Reader, most int) {
	t.Helper()
	before, has := r.Index, l.Has(r.Generation, r.Index)
	out, count, ok := l.Read(r, nil, most)
	switch {
	case ok != has:
		t.Fatalf("seed %d: the log has what comes after %d: %t; it can be read: %t", seed, before, has, ok)
	case !ok:
		*r = Reader{Generation: w.generation, Index: l.Last()}
	case r.Index != before+count || count == 0 && before < w.last() || len(out) > most+maxEntry:
		t.Fatalf("seed %d: %d entries (%d bytes) after %d of %d, now at %d", seed, count, len(out), before, w.last(), r.Index)
	case !bytes.Equal(out, w.after(before, count)):
		t.Fatalf("seed %d: the entries after %d are others than were written", seed, before)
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
	for b.Loop() {
		l.Record(granted)
		l.Record(released)
	}
}
