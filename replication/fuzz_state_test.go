package replication

import (
	"reflect"
	"slices"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

// FuzzState decodes its input as a state file, both as it is and with a valid checksum added. A
// file that decodes must survive a round trip, and it must be restored completely or not at all.
func FuzzState(f *testing.F) {
	whole := encode(sample())
	f.Add([]byte{})
	f.Add(whole)
	f.Add(whole[len(stateMagic) : len(whole)-32])
	f.Add([]byte{1, 1, recordEnd})
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := decodeState(data); err == nil {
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
	s, err := decodeState(file)
	if err != nil {
		return false
	}
	again, err := decodeState(encode(s))
	if err != nil {
		t.Fatalf("decoding the re-encoded file: %v", err)
	}
	s.waiting = slices.DeleteFunc(s.waiting, func(w lockcore.Waiting) bool { return !w.Survives() })
	if len(s.waiting) == 0 {
		s.waiting = nil
	}
	if !reflect.DeepEqual(s, again) {
		t.Fatalf("the round trip changed %+v to %+v", s, again)
	}
	return true
}

// mustRestore checks that file is restored completely or not at all.
func mustRestore(t *testing.T, file []byte) {
	t.Helper()
	s, err := decodeState(file)
	if err != nil {
		t.Fatal(err)
	}
	h := newHost(t)
	held, waiting := len(s.held), len(s.waiting)
	h.node.restore(s, s.written)
	gotHeld, gotWaiting := h.count()
	if (gotHeld != 0 || gotWaiting != 0) && (gotHeld != held || gotWaiting != waiting) {
		t.Errorf("of %d locks and %d waiters, %d and %d were restored; want all or none", held, waiting, gotHeld, gotWaiting)
	}
	h.check()
}
