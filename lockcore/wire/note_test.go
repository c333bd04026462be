package wire

import (
	"bytes"
	"math"
	"strings"
	"testing"
	"time"
)

func TestAnyNoteFitsALineAndArrivesUnchanged(t *testing.T) {
	key := bytes.Repeat([]byte("k"), MaxKey)
	for _, note := range []string{"demo", " a+b=100% ", "%41", "https://ci.example.com/?a=1&b#c", "\x1b[2J\t", "修理中", strings.Repeat("é", MaxNote/2)} {
		line := AppendRequest(nil, &Request{Op: OpAcquire, Tag: math.MaxUint64, Lease: MaxWait, Wait: MaxWait, Offer: true, Key: key, Note: &note})
		var request Request
		if err := ParseRequest(line[:len(line)-1], &request); err != nil || *request.Note != note || len(line) > MaxLine {
			t.Errorf("request of %d bytes: got %q, %v; want %q", len(line), *request.Note, err, note)
		}

		want := Details{Note: note, Left: 1500 * time.Millisecond, MaxLease: time.Hour}
		line = AppendReply(nil, &Reply{Kind: KindWho, Key: key, Details: &want})
		var reply Reply
		if err := ParseReply(line[:len(line)-1], &reply); err != nil || *reply.Details != want || len(line) > MaxLine {
			t.Errorf("reply of %d bytes: got %+v, %v; want %+v", len(line), reply.Details, err, want)
		}
	}
}

func TestInvalidNoteIsMalformedInAnAcquireAndSkippedInAReply(t *testing.T) {
	for _, value := range []string{"%", "%zz", "a%0Ab", "%0d", "%00", "%FF", strings.Repeat("a", MaxNote+1)} {
		if err := ParseRequest([]byte("A+note="+value+" 30 0 k"), new(Request)); err != wantNote {
			t.Errorf("%q: got %v, want %v", value, err, wantNote)
		}
		var reply Reply
		if err := ParseReply([]byte("W+note="+value+" 7 1 0 - k"), &reply); err != nil || reply.Details != nil {
			t.Errorf("%q: got %+v, %v; want a reply without details", value, reply.Details, err)
		}
	}
}
