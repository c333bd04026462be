package oplog

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// twoFacts is a sample of the format: "colour" is "red", and "empty" has no bytes.
var twoFacts = []byte("+\x06colour\x03red+\x05empty\x00")

func TestFactsAreFoundByName(t *testing.T) {
	t.Parallel()
	facts := Facts(AppendFact(AppendFact(nil, "colour", []byte("red")), "empty", nil))
	if !bytes.Equal(facts, twoFacts) {
		t.Fatalf("got %q, want %q", facts, twoFacts)
	}

	for name, want := range map[string]string{"colour": "red", "empty": ""} {
		if got, ok := facts.Get(name); !ok || string(got) != want {
			t.Errorf("Get(%q) = %q, %t; want %q", name, got, ok, want)
		}
	}
	if _, ok := facts.Get("red"); ok {
		t.Error("a value was taken for a name")
	}
}

func TestDamagedFactsAreMalformed(t *testing.T) {
	t.Parallel()
	longName := AppendFact(nil, strings.Repeat("n", MaxFactName+1), nil)
	for _, text := range []string{"x", "+", "+\x02a", "+\x01a", "+\x01a\x02b", "+\x01a\x00x", string(longName)} {
		r := decoder{rest: []byte(text)}
		if err := r.end(); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: got %v, want ErrMalformed", text, err)
		}
	}
}

// borrowedEntries maps the bytes that release 0.3 writes to their entries.
func borrowedEntries() map[string]Entry {
	const zeros = "\x00\x00\x00\x00\x00\x00\x00"
	key := []byte("k")
	return map[string]Entry{
		"\x00\x0f\x02\x01k" + zeros + "\x07\xc1\x84\x3d\x05": {
			Kind: Kept, Key: key, Token: 7, Lease: time.Millisecond, Remaining: 5, Final: true,
		},
		"\x00\x12\x01\x01k" + zeros + "\x07\x00\x00\x00\xc1\x84\x3d\x05": {
			Kind: Granted, Key: key, Token: 7, Owner: &lockcore.Owner{}, Lease: time.Millisecond, Remaining: 5, Final: true,
		},
		"\x00\x0f\x02\x01k" + zeros + "\x00\xc1\x84\x3d\x05": {
			Kind: Clock, Key: key, Epoch: 1_000_001, Outage: 5,
		},
		"\x00\x0b\x05\x01k\x00\x05c a\x00i\x07": {
			Kind: Shortened, Key: key, Token: 7, Owner: &lockcore.Owner{Client: "c", Addr: "a", Identity: "i"},
		},
	}
}

func TestBorrowedEncodingsAreReadAsNamedFields(t *testing.T) {
	t.Parallel()
	for encoded, want := range borrowedEntries() {
		if got := AppendEntry(nil, &want); string(got) != encoded {
			t.Errorf("%+v is written as %q, want %q", want, got, encoded)
		}

		var got Entry
		_, err := ReadEntry([]byte(encoded), &got, new(Owners))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q is read as %+v (%v), want %+v", encoded, got, err, want)
		}
	}
}

func TestEveryEntryCarriesFactsAndCanShedThem(t *testing.T) {
	t.Parallel()
	all := entries()
	for _, e := range borrowedEntries() {
		all = append(all, e)
	}

	for _, e := range all {
		plain := AppendEntry(nil, &e)
		e.Facts = twoFacts
		extended := AppendEntry(nil, &e)

		var got Entry
		_, err := ReadEntry(extended, &got, new(Owners))
		if err != nil || !reflect.DeepEqual(got, e) || LastEpoch(extended) != e.Epoch {
			t.Errorf("got %+v (%v), want %+v", got, err, e)
		}

		if len(plain)+MaxEntryFacts > maxEntry {
			t.Errorf("an entry of %d bytes has no room for its facts", len(plain))
		}
	}
}

func TestUnknownFactsAfterRecordsAreSkipped(t *testing.T) {
	t.Parallel()
	held := lockcore.Held{Key: []byte("k"), Token: 1, Owner: longOwner, Lease: time.Second, Limit: 2, Final: true}
	waiting := lockcore.Waiting{Key: []byte("k"), Owner: longOwner, Tag: 1, Lease: time.Second}
	records := slices.Concat(AppendHeld(nil, &held), twoFacts, AppendWaiting(nil, &waiting), twoFacts)

	var got []any
	err := ReadRecords(records, new(Owners), func(h *lockcore.Held) error {
		got = append(got, *h)
		return nil
	}, func(w *lockcore.Waiting) error {
		got = append(got, *w)
		return nil
	})
	if want := []any{held, waiting}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
}

func TestUnknownFactsAfterFramesAreSkipped(t *testing.T) {
	t.Parallel()
	for _, f := range frames() {
		if kind := Kind(f.bytes[0]); kind == Entries || kind == Snapshot {
			continue // Their entries and records carry the facts.
		}

		got, err := f.read(slices.Concat(f.bytes[1:], twoFacts))
		if err != nil || !reflect.DeepEqual(got, f.want) {
			t.Errorf("%s: got %+v (%v), want %+v", f.name, got, err, f.want)
		}
	}
}
