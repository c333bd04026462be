package store

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"math"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// sample returns a state with every kind of record.
func sample() *State {
	anna := &lockcore.Owner{Client: "anna............", Addr: "192.0.2.1:1"}
	anon := &lockcore.Owner{Addr: "192.0.2.2:2"}
	return &State{
		Generation: 946684801,
		Written:    time.UnixMilli(946684800_123),
		Held: []lockcore.Held{
			{Key: []byte("x"), Owner: anna, Tag: 7, Token: 1 << 62, Lease: time.Minute, Left: time.Second, Age: time.Hour},
			{Key: []byte(" \xff key "), Owner: anon, Token: 1, Lease: 1, Left: 0, Age: 0},
		},
		Waiting: []lockcore.Waiting{
			{Key: []byte("x"), Owner: anna, Tag: 8, Lease: time.Minute, Left: lockcore.Forever, Age: time.Second},
			{Key: []byte("x"), Owner: anna, Tag: math.MaxUint64, Lease: 1, Left: 0},
		},
	}
}

// sharedSample adds the records of version 2.
func sharedSample() *State {
	s := sample()
	s.Held[0].Limit, s.Waiting[0].Limit = 5, lockcore.Unlimited
	s.Held = append(s.Held, lockcore.Held{Key: []byte("x"), Owner: s.Held[1].Owner, Token: 2, Lease: 1, Limit: lockcore.Unlimited})
	return s
}

func encode(s *State) []byte {
	w := NewEncoder(s.Generation, s.Written)
	for i := range s.Held {
		w.AddHeld(&s.Held[i])
	}
	for i := range s.Waiting {
		w.AddWaiting(&s.Waiting[i])
	}
	return w.Finish()
}

// seal wraps content in the header and checksum of a state file.
func seal(content []byte) []byte {
	file := append([]byte(magic), content...)
	sum := sha256.Sum256(file)
	return append(file, sum[:]...)
}

func TestStateRoundTrip(t *testing.T) {
	t.Parallel()
	identified := sample()
	identified.Held[0].Owner = &lockcore.Owner{Client: "anna............", Addr: "192.0.2.1:1", Identity: "backup"}
	for _, want := range []*State{sample(), identified, {Written: time.UnixMilli(0)}} {
		got, err := Decode(encode(want))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// A release that changes the format must add a file here and keep reading the earlier ones.
func TestStateFilesOfEarlierReleasesStayReadable(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]*State{"testdata/state-1": sample(), "testdata/state-2": sharedSample()} {
		file, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Decode(file); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v (%v), want %+v", name, got, err, want)
		}
		if got := encode(want); bytes.HasPrefix(file, []byte(magic)) && !bytes.Equal(got, file) {
			t.Errorf("%s is now written as %q", name, got)
		}
	}
}

// The file stores whole milliseconds. Rounding down would end leases early.
func TestStateTimestampIsRoundedUp(t *testing.T) {
	t.Parallel()
	for _, part := range []time.Duration{0, 1, 999_999} {
		s := sample()
		s.Written = s.Written.Add(part)
		got, err := Decode(encode(s))
		if err != nil || got.Written.Before(s.Written) || got.Written.Sub(s.Written) >= time.Millisecond {
			t.Errorf("wrote %v, got %v (%v); want it rounded up to a millisecond", s.Written, got.Written, err)
		}
	}
}

func TestStateOmitsNonResendableWaiters(t *testing.T) {
	t.Parallel()
	s := sample()
	s.Waiting = append(s.Waiting,
		lockcore.Waiting{Key: []byte("x"), Owner: &lockcore.Owner{Client: "bert............"}, Lease: 1},
		lockcore.Waiting{Key: []byte("x"), Owner: &lockcore.Owner{}, Tag: 1, Lease: 1})
	got, err := Decode(encode(s))
	if err != nil || len(got.Waiting) != 2 {
		t.Errorf("got %d waiters (%v), want 2", len(got.Waiting), err)
	}
}

func TestTruncatedStateIsRejected(t *testing.T) {
	t.Parallel()
	file := encode(sample())
	for length := range file {
		mustNotRead(t, file[:length])
	}
}

func TestStateWithFlippedBitIsRejected(t *testing.T) {
	t.Parallel()
	file := encode(sample())
	for bit := range 8 * len(file) {
		mustNotRead(t, flipped(file, bit))
	}
}

func TestStateWithTrailingBytesIsRejected(t *testing.T) {
	t.Parallel()
	file := encode(sample())
	mustNotRead(t, append(bytes.Clone(file), 0))
	content := file[len(magic) : len(file)-sha256.Size]
	mustNotRead(t, seal(append(bytes.Clone(content), 0)))
}

func TestMalformedStateWithValidChecksumIsRejected(t *testing.T) {
	t.Parallel()
	const recordHeld = 1
	header := []byte{1, 1}
	for name, content := range map[string][]byte{
		"nothing":                 {},
		"no end":                  header,
		"an unknown record":       append(header, 3, 0),
		"a truncated record":      append(header, recordHeld, 1, 'k'),
		"a key that is too long":  append(header, append([]byte{recordHeld, 0xff, 0xff, 3}, make([]byte, 1<<16)...)...),
		"a number that overflows": {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1},
	} {
		if s, err := Decode(seal(content)); err == nil {
			t.Errorf("%s: got %+v, want an error", name, s)
		}
	}
}

func mustNotRead(t *testing.T, file []byte) {
	t.Helper()
	if s, err := Decode(file); !errors.Is(err, ErrBadState) {
		t.Errorf("%q: got %+v, %v; want the error for a damaged file", file, s, err)
	}
}

func flipped(file []byte, bit int) []byte {
	damaged := bytes.Clone(file)
	damaged[bit/8] ^= 1 << (bit % 8)
	return damaged
}

func TestDowntimeShortensLeases(t *testing.T) {
	t.Parallel()
	o := config.DefaultOptions()
	for name, c := range map[string]struct{ lease, left, gone, want time.Duration }{
		"a long lease":                {time.Hour, time.Hour, time.Minute, 59 * time.Minute},
		"a lease that is nearly over": {time.Hour, time.Minute, 58 * time.Second, 2 * o.FailureTimeout},
		"a lease that is over":        {time.Hour, time.Minute, time.Hour, 2 * o.FailureTimeout},
		"a short lease":               {time.Second, 500 * time.Millisecond, time.Hour, time.Second},
		"a clock that was set back":   {time.Hour, time.Minute, -time.Hour, time.Minute},
		"the longest times":           {math.MaxInt64, math.MaxInt64, math.MaxInt64, 2 * o.FailureTimeout},
	} {
		written := time.Unix(0, 0)
		s := &State{Written: written, Held: []lockcore.Held{{Lease: c.lease, Left: c.left, Age: math.MaxInt64}}}
		s.noteDowntime(envAt(written.Add(c.gone)))
		h := slices.Collect(s.Restored(0, &o))[0]
		if got := h.Left; got != c.want {
			t.Errorf("%s: %s left, want %s", name, got, c.want)
		}
		if h.Age < 0 {
			t.Errorf("%s: the age overflows", name)
		}
	}
}

func TestDowntimeShortensLimitedWaits(t *testing.T) {
	t.Parallel()
	written := time.Unix(1, 0)
	s := &State{Written: written, Waiting: []lockcore.Waiting{
		{Left: lockcore.Forever}, {Left: time.Minute}, {Left: time.Second},
	}}
	s.noteDowntime(envAt(written.Add(10 * time.Second)))
	waiters := slices.Collect(s.waiters(0))
	for i, want := range []time.Duration{lockcore.Forever, 50 * time.Second, 0} {
		if got := waiters[i].Left; got != want {
			t.Errorf("waiter %d: %s left, want %s", i, got, want)
		}
	}
}

func envAt(wall time.Time) *env.Env {
	return env.New(env.Runtime{Clock: func() (time.Duration, time.Time) { return 0, wall }})
}
