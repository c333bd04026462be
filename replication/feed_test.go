package replication

import (
	"encoding/binary"
	"testing"

	"github.com/caddylock/caddylock/replication/oplog"
)

// stubLink is a link that sends nothing.
type stubLink struct{ closed error }

func (l *stubLink) Addr() string    { return "b:7301" }
func (l *stubLink) Wake()           {}
func (l *stubLink) WakeSoon()       {}
func (l *stubLink) Send()           {}
func (l *stubLink) Answer()         {}
func (l *stubLink) Close(why error) { l.closed = why }

// A standby that was catching up when the active node died may have the most recent copy, although
// its log does not match that copy.
func TestIncompleteCopyCanBeFetched(t *testing.T) {
	for name, position := range map[string]oplog.Position{
		"on the way to another": {Generation: 5, Index: 100, SyncingGeneration: 7, SyncedShards: 10},
		"from a state file":     {Generation: 5},
	} {
		n := NewNode()
		n.control.copy.position = position
		n.log.Reset(position.SyncingGeneration, 3*position.Index)
		wire := &stubLink{}
		l := &link{wire: wire, addr: wire.Addr()}
		n.admit(l, oplog.JoinFrame{Fetch: true})
		shards, end := 0, oplog.Position{}
		for buf := n.feedFrame(l, nil, 1000); len(buf) > 0; buf = n.feedFrame(l, nil, 1000) {
			frame := buf[4:]
			if int(binary.BigEndian.Uint32(buf)) != len(frame) {
				t.Fatalf("%s: got %x, want exactly one frame", name, buf)
			}
			switch oplog.Kind(frame[0]) {
			case oplog.Snapshot:
				shards++
			case oplog.End:
				f, err := oplog.ReadEnd(frame[1:])
				if err != nil {
					t.Fatal(err)
				}
				end = f.Position
			}
		}
		if shards != numShards || end != position || wire.closed != nil {
			t.Errorf("%s: got %d shards, end %+v, close reason %v; want the whole copy", name, shards, end, wire.closed)
		}
	}
}
