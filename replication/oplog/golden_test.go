package oplog

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Other releases read these bytes. Lines may be added to the golden file, but never changed.
func TestEncodingIsStable(t *testing.T) {
	t.Parallel()
	var lines strings.Builder
	add := func(what string, value any, sent []byte) {
		if len(sent) < 200 { // The longest texts would fill pages.
			fmt.Fprintf(&lines, "%s %v: %x\n", what, value, sent)
		}
	}
	for _, f := range frames() {
		add(f.name, f.want, f.bytes)
	}
	all := entries()
	for i := range all {
		e := all[i]
		var owner *sentOwner
		if o := e.Owner; o != nil {
			owner = &sentOwner{o.Client, o.Identity, o.Addr}
		}
		e.Owner = nil // Its address would differ between runs.
		add("entry", fmt.Sprintf("%v of %v", e, owner), AppendEntry(nil, &all[i]))
	}
	anna := &lockcore.Owner{Client: "anna", Addr: "10.0.0.1:999", Identity: "backup"}
	held := lockcore.Held{Key: []byte("k"), Tag: 7, Token: 9, Lease: time.Minute, Left: time.Second, Age: time.Hour}
	waiting := lockcore.Waiting{Key: []byte("k"), Tag: 8, Lease: time.Minute, Left: lockcore.Forever, Age: time.Second}
	h, w := held, waiting
	h.Owner, w.Owner = anna, anna
	add("held", held, AppendHeld(nil, &h))
	add("waiting", waiting, AppendWaiting(nil, &w))

	const file = "testdata/sent.txt"
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got := lines.String(); got != string(want) {
		t.Errorf("the encoding differs from %s, got:\n%s", file, got)
	}
}

// sentOwner has the replicated fields of an owner.
type sentOwner struct{ client, identity, addr string }
