package logship

import (
	"bytes"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

func TestOnlyAStandbyThatSkipsFactsIsSentThem(t *testing.T) {
	t.Parallel()
	entry := oplog.Entry{Kind: oplog.Released, Key: []byte("k"), Token: 1}
	plain := oplog.AppendEntry(nil, &entry)
	entry.Facts = oplog.AppendFact(nil, "colour", []byte("red"))
	extended := oplog.AppendEntry(nil, &entry)

	for skips, want := range map[bool][]byte{false: plain, true: extended} {
		n, l := newActiveNode(), newLink("a")
		l.SkipsFacts = skips
		n.sender.StartSync(l, oplog.JoinFrame{})
		n.pull(l)
		n.acknowledge(l)

		n.sender.log.AppendRaw(extended)
		got, err := oplog.ReadEntries(n.pull(l)[0][1:])
		if err != nil || got.First != 1 || !bytes.Equal(got.Raw, want) {
			t.Errorf("the standby skips facts = %t: got %+v (%v), want %v", skips, got, err, want)
		}
	}
}
