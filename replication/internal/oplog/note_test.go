package oplog

import (
	"bytes"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

// sampleNote pins the bytes of the fact.
const sampleNote = "+\x04note\x04demo"

func TestNoteIsOneFactOfAnEntry(t *testing.T) {
	for _, kind := range []EntryKind{Granted, Queued} {
		e := Entry{Kind: kind, Key: []byte("k"), Owner: &lockcore.Owner{Client: "ana"}, Lease: 1, Limit: 3}
		plain := AppendEntry(nil, &e)
		e.Owner, e.Facts = e.Owner.WithNote("demo"), AppendFact(nil, "later", nil)
		noted := AppendEntry(nil, &e)
		if want := string(plain[3:]) + sampleNote + string(e.Facts); string(noted[3:]) != want {
			t.Errorf("got %q, want %q after the kind", noted, want)
		}

		var owners Owners
		if _, err := ReadEntry(noted, &e, &owners); err != nil || e.Owner.Note != "demo" || !bytes.Equal(AppendEntry(nil, &e), noted) {
			t.Errorf("got %+v, %v; want the same entry", e, err)
		}
		if _, err := ReadEntry(plain, &e, &owners); err != nil || e.Owner.Note != "" {
			t.Errorf("the client's next entry: got %+v, %v; want no note", e.Owner, err)
		}
	}
}

func TestNoteIsOneFactOfARecord(t *testing.T) {
	owner := &lockcore.Owner{Client: "ana", Note: "demo"}
	held, waiting := &lockcore.Held{Key: []byte("k"), Owner: owner}, &lockcore.Waiting{Key: []byte("k"), Owner: owner}
	records, plain := AppendWaiting(AppendHeld(nil, held), waiting), owner.WithNote("")
	want := string(AppendHeld(nil, &lockcore.Held{Key: held.Key, Owner: plain})) + sampleNote +
		string(AppendWaiting(nil, &lockcore.Waiting{Key: held.Key, Owner: plain})) + sampleNote
	if string(records) != want {
		t.Errorf("got %q, want %q", records, want)
	}

	var notes string
	err := ReadRecords(records, new(Owners),
		func(h *lockcore.Held) error { notes += h.Owner.Note; return nil },
		func(w *lockcore.Waiting) error { notes += w.Owner.Note; return nil })
	if err != nil || notes != "demodemo" {
		t.Errorf("got %q, %v; want both notes", notes, err)
	}
}
