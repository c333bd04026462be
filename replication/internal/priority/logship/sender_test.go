package logship

import (
	"testing"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
)

// A standby that was catching up when the active node died may have the most recent copy, although
// its log does not match that copy.
func TestIncompleteCopyCanBeFetched(t *testing.T) {
	for name, position := range map[string]oplog.Position{
		"catching up":       {Generation: 5, Index: 100, SyncingGeneration: 7, SyncedShards: 10},
		"from a state file": {Generation: 5},
	} {
		n := newNode()
		n.sender.log.Reset(position.SyncingGeneration, 3*position.Index)
		conn := &nodetest.Link{Peer: "a"}
		l := &Link{Conn: conn}
		n.sender.StartFetch(l, oplog.JoinFrame{Fetch: true}, position)
		snapshots, end := 0, oplog.Position{}
		for _, frame := range n.pull(l) {
			switch oplog.Kind(frame[0]) {
			case oplog.Snapshot:
				snapshots++
			case oplog.End:
				f, err := oplog.ReadEnd(frame[1:])
				if err != nil {
					t.Fatal(err)
				}
				end = f.Position
			}
		}
		if snapshots != shards.Count || end != position || conn.Closed.Load() {
			t.Errorf("%s: got %d snapshots, end %+v, closed = %t; want the whole copy", name, snapshots, end, conn.Closed.Load())
		}
	}
}

func TestFollowerGoesFromSnapshotsToInSync(t *testing.T) {
	t.Parallel()
	n, l := newActiveNode(), newLink("a")
	expect := func(after string, want followerState) {
		t.Helper()
		if l.InSync() != (want == inSync) {
			t.Fatalf("after %s: InSync reports %t in state %d", after, l.InSync(), want)
		}
		if gated := n.sender.gate.Active(); !l.follower.is(want) || gated != (want == inSync) {
			t.Fatalf("after %s: got state %d, replies delayed = %t; want state %d", after, l.follower.state.Load(), gated, want)
		}
	}
	n.sender.StartSync(l, oplog.JoinFrame{})
	n.sender.Pull(l, nil, 1)
	expect("the first snapshot", snapshotting)
	n.pull(l)
	expect("the last snapshot", streaming)
	n.sender.HandleAck(l, oplog.AckFrame{Generation: generation})
	expect("an incomplete acknowledgement", streaming)
	n.sender.HandleAck(l, oplog.AckFrame{Generation: generation - 1, Complete: true})
	expect("an acknowledgement of another log", streaming)
	n.acknowledge(l)
	n.acknowledge(l)
	expect("a complete acknowledgement", inSync)
	n.expectEvents(t, "a in sync")

	n.sender.StartSync(l, oplog.JoinFrame{Position: n.sender.Position()})
	n.sender.SettleGate(true)
	if !n.sender.gate.Active() {
		t.Fatal("the loss of the standby has opened a gate that is held")
	}
	n.sender.SettleGate(false)
	expect("a join with a current copy", streaming)
	n.expectEvents(t, "a lost, was in sync: true")
}

func TestCopyOfAnotherLogOfTheSameGenerationIsNotResumed(t *testing.T) {
	t.Parallel()
	n, l := newActiveNode(), newLink("a")
	twin := n.sender.Position()
	twin.LogID++
	n.sender.StartSync(l, oplog.JoinFrame{Position: twin})
	if !l.follower.is(snapshotting) {
		t.Error("the standby gets no snapshots")
	}
}

func TestFetchEndsWithoutBeingInSync(t *testing.T) {
	t.Parallel()
	n, l := newActiveNode(), newLink("a")
	n.sender.StartFetch(l, oplog.JoinFrame{Fetch: true}, n.sender.Position())
	n.pull(l)
	n.acknowledge(l)
	n.decide()
	if frames := n.pull(l); !l.follower.is(fetchDone) || len(frames) != 0 {
		t.Errorf("got state %d and %d more frames, want fetchDone and none", l.follower.state.Load(), len(frames))
	}
	n.expectEvents(t)
}
