package oplog

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

// FuzzFrames checks that every frame either round-trips or is rejected as malformed.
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
			roundTrip(t, body, ReadJoin, AppendJoin)
		case Ack:
			roundTrip(t, body, ReadAck, AppendAck)
		case Begin:
			roundTrip(t, body, ReadBegin, AppendBegin)
		case End:
			roundTrip(t, body, ReadEnd, AppendEnd)
		case Entries:
			roundTrip(t, body, ReadEntries, func(buf []byte, e EntriesFrame) []byte {
				return append(AppendEntriesHead(buf, e.Generation, e.First), e.Raw...)
			})
		case Snapshot:
			roundTrip(t, body, readSnapshot, func(buf []byte, s SnapshotFrame) []byte {
				return append(AppendSnapshotHead(buf, &s), s.Records...)
			})
		}
	})
}

// roundTrip decodes a frame, encodes it and decodes it again.
func roundTrip[T any](t *testing.T, body []byte, read func([]byte) (T, error), write func([]byte, T) []byte) {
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

// FuzzEntries checks that entries round-trip, and that applying them keeps a table's invariants.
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

// FuzzRecords checks that snapshot records round-trip.
func FuzzRecords(f *testing.F) {
	h := lockcore.Held{Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1}
	w := lockcore.Waiting{Key: []byte("k"), Owner: longOwner, Tag: 1, Lease: 1, Left: lockcore.Forever}
	f.Add(AppendWaiting(AppendHeld(nil, &h), &w))
	h.Limit, w.Limit = 2, lockcore.Unlimited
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
