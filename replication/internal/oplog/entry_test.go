package oplog

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Values of the maximum length.
var (
	longKey   = bytes.Repeat([]byte{0xff}, maxKey)
	longOwner = &lockcore.Owner{
		Client: strings.Repeat("c", maxClientID), Addr: strings.Repeat("a", maxOrigin-65), Identity: strings.Repeat("i", 64),
	}
)

// entries returns entries of every kind, with minimal and maximal values.
func entries() []Entry {
	anna := &lockcore.Owner{Client: "anna", Addr: "10.0.0.1:999"}
	authenticated := &lockcore.Owner{Client: "anna", Addr: "10.0.0.1:999", Identity: "backup"}
	const top = math.MaxUint64
	return []Entry{
		{Kind: Granted, Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1},
		{Kind: Granted, Key: longKey, Token: maxToken, Owner: longOwner, Tag: top, Lease: math.MaxInt64, Remaining: math.MaxInt64},
		{Kind: Kept, Key: []byte("k"), Token: 9, Lease: time.Minute, Remaining: time.Second},
		{Kind: Released, Key: []byte(" k "), Token: 9},
		{Kind: Queued, Key: []byte("k"), Owner: anna, Tag: 3, Lease: time.Minute, Remaining: lockcore.Forever},
		{Kind: Queued, Key: longKey, Owner: longOwner, Tag: top, Lease: math.MaxInt64, Remaining: math.MaxInt64},
		{Kind: Dequeued, Key: []byte("k"), Owner: anna, Tag: 3},
		{Kind: Dequeued, Key: []byte("k"), Owner: authenticated, Tag: 3},
		{Kind: Granted, Key: []byte("k"), Token: 1, Owner: anna, Lease: 1, Remaining: 1, Limit: 2},
		{Kind: Queued, Key: []byte("k"), Owner: anna, Tag: 3, Lease: 1, Limit: lockcore.Unlimited},
	}
}

func TestEntriesRoundTrip(t *testing.T) {
	all := entries()
	var buf []byte
	for i := range all {
		before := len(buf)
		buf = AppendEntry(buf, &all[i])
		if length := len(buf) - before; length > maxEntry || SkipEntry(buf[before:]) != length {
			t.Errorf("%+v has %d bytes, and SkipEntry says %d", all[i], length, SkipEntry(buf[before:]))
		}
	}
	var owners Owners
	for i := range all {
		var got Entry
		rest, err := ReadEntry(buf, &got, &owners)
		if err != nil || !reflect.DeepEqual(got, all[i]) {
			t.Fatalf("got %+v (%v), want %+v", got, err, all[i])
		}
		buf = rest
	}
	if len(buf) > 0 {
		t.Errorf("%d bytes are left", len(buf))
	}
}

func TestInvalidEntriesAreMalformed(t *testing.T) {
	all := entries()
	cases := map[string][]byte{
		"nothing":      {},
		"unknown kind": AppendEntry(nil, &Entry{Kind: 9, Key: []byte("k")}),
		"no key":       AppendEntry(nil, &Entry{Kind: Released, Token: 1}),
		"a long key":   AppendEntry(nil, &Entry{Kind: Released, Key: make([]byte, maxKey+1), Token: 1}),
		"a huge token": AppendEntry(nil, &Entry{Kind: Released, Key: []byte("k"), Token: maxToken + 1}),
		"a long name":  AppendEntry(nil, &Entry{Kind: Dequeued, Key: []byte("k"), Owner: &lockcore.Owner{Client: strings.Repeat("c", maxClientID+1)}}),
	}
	grant := []byte{byte(Granted) | flagShared | flagFullLease, 1, 'k', 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 1}
	for name, body := range map[string][]byte{
		"a limit of 0":     appendUint(bytes.Clone(grant), 0),
		"a limit of 1":     appendUint(bytes.Clone(grant), 1),
		"a huge limit":     appendUint(bytes.Clone(grant), 1<<32+2),
		"a shared release": appendToken([]byte{byte(Released) | flagShared, 1, 'k'}, 1),
	} {
		cases[name] = append([]byte{0, byte(len(body))}, body...)
	}
	for i := range all {
		whole := AppendEntry(nil, &all[i])
		cases["truncated: "+string(whole)] = whole[:len(whole)-1]
		longer := append(whole[:len(whole):len(whole)], 0)
		longer[0], longer[1] = byte((len(longer)-2)>>8), byte(len(longer)-2)
		cases["one byte too long: "+string(whole)] = longer
		shorter := append([]byte(nil), whole[:len(whole)-1]...)
		shorter[0], shorter[1] = byte((len(shorter)-2)>>8), byte(len(shorter)-2)
		cases["one byte too short: "+string(whole)] = shorter
	}
	for name, buf := range cases {
		var e Entry
		if _, err := ReadEntry(buf, &e, new(Owners)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%.60q: got %v, want ErrMalformed", name, err)
		}
	}
}

func TestEffectsAreEncodedLikeTheirEntries(t *testing.T) {
	owner := &lockcore.Owner{Client: "anna", Addr: "192.0.2.1:1", Identity: "backup"}
	for _, kind := range []lockcore.Kind{lockcore.Granted, lockcore.Released, lockcore.Expired, lockcore.Queried} {
		for variant := range 16 {
			e := lockcore.Effect{
				Kind: kind, Owner: owner, Token: 7, Tag: 8, Acquire: 9, Term: time.Minute, Lease: time.Minute >> (variant & 1),
				Echo: variant&2 != 0, Limit: lockcore.Limit(variant & 4), Key: make([]byte, 1+(variant&8)*100),
			}
			want := []byte("before")
			var entry Entry
			if entryOf(&e, &entry) {
				want = AppendEntry(want, &entry)
			}
			if got, _ := AppendEffects([]byte("before"), []lockcore.Effect{e}); string(got) != string(want) {
				t.Errorf("%+v: got %q, want %q", e, got, want)
			}
		}
	}
}
