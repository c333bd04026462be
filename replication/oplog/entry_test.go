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

// The longest texts and the greatest numbers of an entry.
var (
	longKey   = bytes.Repeat([]byte{0xff}, maxKey)
	longOwner = &lockcore.Owner{
		Client: strings.Repeat("c", maxClientID), Addr: strings.Repeat("a", maxOrigin-65), Identity: strings.Repeat("i", 64),
	}
)

// entries are entries of every kind, the smallest and the greatest.
func entries() []Entry {
	anna := &lockcore.Owner{Client: "anna", Addr: "10.0.0.1:999"}
	proved := &lockcore.Owner{Client: "anna", Addr: "10.0.0.1:999", Identity: "backup"}
	const top = math.MaxUint64
	return []Entry{
		{Kind: Granted, Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1},
		{Kind: Granted, Key: longKey, Token: maxToken, Owner: longOwner, Tag: top, Lease: math.MaxInt64, Remaining: math.MaxInt64},
		{Kind: Kept, Key: []byte("k"), Token: 9, Lease: time.Minute, Remaining: time.Second},
		{Kind: Released, Key: []byte(" k "), Token: 9},
		{Kind: Queued, Key: []byte("k"), Owner: anna, Tag: 3, Lease: time.Minute, Remaining: lockcore.Forever},
		{Kind: Queued, Key: longKey, Owner: longOwner, Tag: top, Lease: math.MaxInt64, Remaining: math.MaxInt64},
		{Kind: Dequeued, Key: []byte("k"), Owner: anna, Tag: 3},
		{Kind: Dequeued, Key: []byte("k"), Owner: proved, Tag: 3},
	}
}

func TestEntriesAreReadAsTheyWereWritten(t *testing.T) {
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

func TestEntriesThatAreNoneAreMalformed(t *testing.T) {
	all := entries()
	cases := map[string][]byte{
		"nothing":      {},
		"no kind":      AppendEntry(nil, &Entry{Kind: 9, Key: []byte("k")}),
		"no key":       AppendEntry(nil, &Entry{Kind: Released, Token: 1}),
		"a long key":   AppendEntry(nil, &Entry{Kind: Released, Key: make([]byte, maxKey+1), Token: 1}),
		"a huge token": AppendEntry(nil, &Entry{Kind: Released, Key: []byte("k"), Token: maxToken + 1}),
		"a long name":  AppendEntry(nil, &Entry{Kind: Dequeued, Key: []byte("k"), Owner: &lockcore.Owner{Client: strings.Repeat("c", maxClientID+1)}}),
	}
	for i := range all {
		whole := AppendEntry(nil, &all[i])
		cases["cut off: "+string(whole)] = whole[:len(whole)-1]
		longer := append(whole[:len(whole):len(whole)], 0)
		longer[0], longer[1] = byte((len(longer)-2)>>8), byte(len(longer)-2)
		cases["with a byte more: "+string(whole)] = longer
		shorter := append([]byte(nil), whole[:len(whole)-1]...)
		shorter[0], shorter[1] = byte((len(shorter)-2)>>8), byte(len(shorter)-2)
		cases["with a byte less: "+string(whole)] = shorter
	}
	for name, buf := range cases {
		var e Entry
		if _, err := ReadEntry(buf, &e, new(Owners)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%.60q: %v", name, err)
		}
	}
}

func TestRecordsAreReadAsTheyWereWritten(t *testing.T) {
	held := []lockcore.Held{
		{Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1},
		{Key: longKey, Token: maxToken, Owner: longOwner, Tag: 1, Lease: math.MaxInt64, Left: math.MaxInt64, Age: math.MaxInt64},
	}
	waiting := []lockcore.Waiting{
		{Key: []byte("k"), Owner: &lockcore.Owner{Client: "anna"}, Tag: 1, Lease: time.Second, Left: lockcore.Forever},
		{Key: longKey, Owner: longOwner, Tag: math.MaxUint64, Lease: time.Hour, Left: 1, Age: 2},
	}
	var buf []byte
	for i := range held {
		buf = AppendWaiting(AppendHeld(buf, &held[i]), &waiting[i])
	}
	var gotHeld []lockcore.Held
	var gotWaiting []lockcore.Waiting
	err := ReadRecords(buf, new(Owners), func(h *lockcore.Held) error {
		gotHeld = append(gotHeld, *h)
		return nil
	}, func(w *lockcore.Waiting) error {
		gotWaiting = append(gotWaiting, *w)
		return nil
	})
	if err != nil || !reflect.DeepEqual(gotHeld, held) || !reflect.DeepEqual(gotWaiting, waiting) {
		t.Errorf("got %+v and %+v (%v), want %+v and %+v", gotHeld, gotWaiting, err, held, waiting)
	}
	if err := readRecords(buf[:len(buf)-1]); !errors.Is(err, ErrMalformed) {
		t.Errorf("cut off: %v", err)
	}
	if err := readRecords([]byte{9, 1, 'k', 0, 0, 0}); !errors.Is(err, ErrMalformed) {
		t.Errorf("a record of no kind: %v", err)
	}
}

func readRecords(buf []byte) error {
	return ReadRecords(buf, new(Owners), func(*lockcore.Held) error { return nil }, func(*lockcore.Waiting) error { return nil })
}

// What a receiver cannot take up ends the reading.
func TestReadRecordsStopsAtAnError(t *testing.T) {
	h := lockcore.Held{Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1}
	full := errors.New("full")
	calls := 0
	err := ReadRecords(AppendHeld(AppendHeld(nil, &h), &h), new(Owners), func(*lockcore.Held) error {
		calls++
		return full
	}, nil)
	if !errors.Is(err, full) || calls != 1 {
		t.Errorf("%v after %d calls", err, calls)
	}
}

// However many clients there are, those of one name share one owner, and no more
// than so many are kept.
func TestOwnersAreShared(t *testing.T) {
	var o Owners
	first := o.get([]byte("anna"), []byte("x"))
	other := o.get([]byte("bert"), []byte("x"))
	if first == other || first != o.get([]byte("anna"), []byte("x")) || *first != (lockcore.Owner{Client: "anna", Addr: "x"}) {
		t.Errorf("%+v and %+v", first, other)
	}
	for i := range maxOwners + 10 {
		o.get([]byte{byte(i), byte(i >> 8), byte(i >> 16)}, nil)
	}
	if len(o.known) > maxOwners {
		t.Errorf("%d owners are kept", len(o.known))
	}
}

// TestAnIdentityTravelsAsAPartOfTheAddress: so nodes of the release before identities
// take it in and hand it on, and what they and their state files say is still read.
func TestAnIdentityTravelsAsAPartOfTheAddress(t *testing.T) {
	for _, c := range []struct {
		owner lockcore.Owner
		text  string
	}{
		{lockcore.Owner{Addr: "10.0.0.1:999"}, "\x0c10.0.0.1:999"},
		{lockcore.Owner{Addr: "10.0.0.1:999", Identity: "backup"}, "\x1310.0.0.1:999\x00backup"},
	} {
		text := string(AppendOrigin(nil, &c.owner))
		addr, identity := CutOrigin([]byte(text[1:]))
		if text != c.text || string(addr) != c.owner.Addr || string(identity) != c.owner.Identity {
			t.Errorf("%+v is written %q and read %q, %q; want %q", c.owner, text, addr, identity, c.text)
		}
	}
}
