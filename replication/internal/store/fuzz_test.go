package store

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// FuzzState decodes its input as a state file, both as it is and with a valid checksum added. A
// file that decodes must survive a round trip, and it must be restored completely or not at all.
func FuzzState(f *testing.F) {
	whole := encode(sample())
	f.Add([]byte{})
	f.Add(whole)
	f.Add(whole[len(magic) : len(whole)-32])
	f.Add([]byte{1, 1, endOfRecords})
	shared := encode(sharedSample())
	f.Add(shared)
	f.Add(shared[len(magic) : len(shared)-32])
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := Decode(data); err == nil {
			mustReencode(t, data)
		}
		if file := seal(data); mustReencode(t, file) {
			mustRestore(t, file)
		}
	})
}

// mustReencode reports whether file decodes. If so, it checks that a round trip changes nothing
// except for dropping waiters that no node would save.
func mustReencode(t *testing.T, file []byte) bool {
	t.Helper()
	s, err := Decode(file)
	if err != nil {
		return false
	}
	again, err := Decode(encode(s))
	if err != nil {
		t.Fatalf("decoding the re-encoded file: %v", err)
	}
	s.Waiting = slices.DeleteFunc(s.Waiting, func(w lockcore.Waiting) bool { return !w.Survives() })
	if len(s.Waiting) == 0 {
		s.Waiting = nil
	}
	if !reflect.DeepEqual(s, again) {
		t.Fatalf("the round trip changed %+v to %+v", s, again)
	}
	return true
}

// mustRestore checks that file is restored completely or not at all.
func mustRestore(t *testing.T, file []byte) {
	t.Helper()
	s, err := Decode(file)
	if err != nil {
		t.Fatal(err)
	}
	st := newStore(nil)
	held, waiting := len(s.Held), len(s.Waiting)
	s.Written = time.Now()
	_ = st.restore(s)
	var gotHeld, gotWaiting int
	st.shards.Walk(func(*lockcore.Held) { gotHeld++ }, func(*lockcore.Waiting) { gotWaiting++ })
	if (gotHeld != 0 || gotWaiting != 0) && (gotHeld != held || gotWaiting != waiting) {
		t.Errorf("of %d locks and %d waiters, %d and %d were restored; want all or none", held, waiting, gotHeld, gotWaiting)
	}
	if err := st.shards.Check(); err != nil {
		t.Error(err)
	}
	st.shards.Clear()
	if err := st.shards.Check(); err != nil {
		t.Errorf("with empty tables: %v", err)
	}
}
