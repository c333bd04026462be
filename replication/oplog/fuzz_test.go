package oplog

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

// FuzzFrames reads a frame. What is taken can be written and read again, and the rest
// is malformed.
func FuzzFrames(f *testing.F) {
	for _, one := range frames() {
		f.Add(one.bytes)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) == 0 {
			return
		}
		body := data[1:]
		switch Kind(data[0]) {
		case Join:
			again(t, body, ReadJoin, AppendJoin)
		case Ack:
			again(t, body, ReadAck, AppendAck)
		case Begin:
			again(t, body, ReadBegin, AppendBegin)
		case End:
			again(t, body, ReadEnd, AppendEnd)
		case Entries:
			again(t, body, ReadEntries, func(buf []byte, e EntriesFrame) []byte {
				return append(AppendEntriesHead(buf, e.Generation, e.First), e.Raw...)
			})
		case Snapshot:
			again(t, body, readSnapshot, func(buf []byte, s SnapshotFrame) []byte {
				return append(AppendSnapshotHead(buf, &s), s.Records...)
			})
		}
	})
}

// again reads a frame, writes it and reads that.
func again[T any](t *testing.T, body []byte, read func([]byte) (T, error), write func([]byte, T) []byte) {
	t.Helper()
	frame, err := read(body)
	if err != nil {
		if !errors.Is(err, ErrMalformed) {
			t.Fatalf("%q: %v", body, err)
		}
		return
	}
	written := write(nil, frame)
	if got, err := read(written[1:]); err != nil || !reflect.DeepEqual(got, frame) {
		t.Fatalf("%q is read as %+v, and written and read again as %+v (%v)", body, frame, got, err)
	}
}

// FuzzEntries reads a run of entries, and gives what can be read to a table that
// follows: it takes it up or refuses it, and its invariants hold.
func FuzzEntries(f *testing.F) {
	all := entries()
	var run []byte
	for i := range all {
		f.Add(AppendEntry(nil, &all[i]))
		run = AppendEntry(run, &all[i])
	}
	f.Add(run)
	f.Fuzz(func(t *testing.T, data []byte) {
		table := newTable()
		var owners Owners
		for len(data) > 0 {
			var e Entry
			rest, err := ReadEntry(data, &e, &owners)
			if err != nil {
				if !errors.Is(err, ErrMalformed) {
					t.Fatalf("%q: %v", data, err)
				}
				return
			}
			written := AppendEntry(nil, &e)
			var got Entry
			if _, err := ReadEntry(written, &got, &owners); err != nil || !reflect.DeepEqual(got, e) {
				t.Fatalf("%+v is written and read again as %+v (%v)", e, got, err)
			}
			if e.Apply(0, table) == nil {
				if err := table.Check(); err != nil {
					t.Fatalf("after %+v: %v", e, err)
				}
			}
			data = rest
		}
	})
}

// FuzzRecords reads what a shard holds.
func FuzzRecords(f *testing.F) {
	h := lockcore.Held{Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1}
	w := lockcore.Waiting{Key: []byte("k"), Owner: longOwner, Tag: 1, Lease: 1, Left: lockcore.Forever}
	f.Add(AppendWaiting(AppendHeld(nil, &h), &w))
	f.Fuzz(func(t *testing.T, data []byte) {
		var written []byte
		err := ReadRecords(data, new(Owners), func(h *lockcore.Held) error {
			written = AppendHeld(written, h)
			return nil
		}, func(w *lockcore.Waiting) error {
			written = AppendWaiting(written, w)
			return nil
		})
		if err != nil && !errors.Is(err, ErrMalformed) {
			t.Fatal(err)
		}
		var twice []byte
		err = ReadRecords(written, new(Owners), func(h *lockcore.Held) error {
			twice = AppendHeld(twice, h)
			return nil
		}, func(w *lockcore.Waiting) error {
			twice = AppendWaiting(twice, w)
			return nil
		})
		if err != nil || !bytes.Equal(written, twice) {
			t.Fatalf("%q is written as %q, and that as %q (%v)", data, written, twice, err)
		}
	})
}
