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

func TestLargestRecordHasRecordOverhead(t *testing.T) {
	owner := &lockcore.Owner{Client: strings.Repeat("c", maxClientID), Addr: "a", Identity: strings.Repeat("i", maxOrigin-2)}
	text := len(longKey) + len(owner.Client) + len(owner.Addr) + len(owner.Identity)
	const longest = math.MaxInt64

	held := AppendHeld(nil, &lockcore.Held{
		Key: longKey, Owner: owner, Token: maxToken, Tag: math.MaxUint64, Lease: longest, Left: longest, Age: longest, Limit: lockcore.Unlimited,
	})
	waiting := AppendWaiting(nil, &lockcore.Waiting{
		Key: longKey, Owner: owner, Tag: math.MaxUint64, Lease: longest, Left: longest, Age: longest, Limit: lockcore.Unlimited,
	})
	if got := max(len(held), len(waiting)) - text; got != RecordOverhead {
		t.Errorf("got %d bytes besides the text, want %d", got, RecordOverhead)
	}
}

func TestRecordsRoundTrip(t *testing.T) {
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
		t.Errorf("truncated record: got %v, want ErrMalformed", err)
	}
	if err := readRecords([]byte{9, 1, 'k', 0, 0, 0}); !errors.Is(err, ErrMalformed) {
		t.Errorf("unknown kind: got %v, want ErrMalformed", err)
	}
}

func readRecords(buf []byte) error {
	return ReadRecords(buf, new(Owners), func(*lockcore.Held) error { return nil }, func(*lockcore.Waiting) error { return nil })
}

func TestReadRecordsDoesNotAllocatePerRecord(t *testing.T) {
	pair := AppendHeld(nil, &lockcore.Held{Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1})
	pair = AppendWaiting(pair, &lockcore.Waiting{Key: []byte("k"), Owner: &lockcore.Owner{}, Tag: 1, Lease: 1})
	allocations := func(buf []byte) float64 {
		return testing.AllocsPerRun(10, func() {
			if err := readRecords(buf); err != nil {
				t.Fatal(err)
			}
		})
	}
	if got, want := allocations(bytes.Repeat(pair, 100)), allocations(pair); got > want {
		t.Errorf("200 records take %v allocations, want %v as for two", got, want)
	}
}

func TestReadRecordsStopsAtCallbackError(t *testing.T) {
	h := lockcore.Held{Key: []byte("k"), Token: 1, Owner: &lockcore.Owner{}, Lease: 1}
	full := errors.New("full")
	calls := 0
	err := ReadRecords(AppendHeld(AppendHeld(nil, &h), &h), new(Owners), func(*lockcore.Held) error {
		calls++
		return full
	}, nil)
	if !errors.Is(err, full) || calls != 1 {
		t.Errorf("got %v after %d calls, want the callback's error after 1", err, calls)
	}
}
