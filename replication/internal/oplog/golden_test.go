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
		text := describe(e.Limit, e.Kind, e.Key, e.Token, nil, e.Tag, e.Lease, e.Remaining)
		add("entry", fmt.Sprintf("%s of %v", text, owner), AppendEntry(nil, &e))
	}
	anna := &lockcore.Owner{Client: "anna", Addr: "10.0.0.1:999", Identity: "backup"}
	for _, limit := range []lockcore.Limit{lockcore.Exclusive, 5} {
		h := lockcore.Held{Key: []byte("k"), Owner: anna, Tag: 7, Token: 9, Lease: time.Minute, Left: time.Second, Age: time.Hour, Limit: limit}
		w := lockcore.Waiting{Key: []byte("k"), Owner: anna, Tag: 8, Lease: time.Minute, Left: lockcore.Forever, Age: time.Second, Limit: limit}
		add("held", describe(limit, h.Key, h.Token, nil, h.Tag, h.Lease, h.Left, h.Age), AppendHeld(nil, &h))
		add("waiting", describe(limit, w.Key, nil, w.Tag, w.Lease, w.Left, w.Age, w.Away), AppendWaiting(nil, &w))
	}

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

// describe prints the fields like a struct, followed by the limit if it is shared.
func describe(limit lockcore.Limit, fields ...any) string {
	if limit.Shared() {
		fields = append(fields, uint32(limit))
	}
	return "{" + strings.TrimSpace(fmt.Sprintln(fields...)) + "}"
}
