package logship

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
)

// receive passes frames to the receiver and checks its state afterwards.
func (n *node) receive(t *testing.T, frames [][]byte, want receiverState) {
	t.Helper()
	for _, frame := range frames {
		if err := n.receiver.HandleFrame(n.source, oplog.Kind(frame[0]), frame[1:]); err != nil {
			t.Fatal(err)
		}
	}
	if got := n.receiver.state; got != want {
		t.Fatalf("got state %d, want %d", got, want)
	}
}

func TestReceiverGoesFromJoiningToFollowing(t *testing.T) {
	t.Parallel()
	active, standby, l := newActiveNode(), newNode(), newLink("a")
	active.sender.StartSync(l, oplog.JoinFrame{ID: 1})
	frames := active.pull(l)
	standby.receive(t, frames, idle)

	standby.receiver.Join(standby.source, generation)
	standby.receive(t, frames[1:], joining) // without the Begin frame
	standby.receive(t, frames[:shards.Count], loading)
	standby.expectEvents(t)
	standby.receive(t, frames[shards.Count:], following)
	active.decide()
	standby.receive(t, active.pull(l), following)
	standby.expectEvents(t, "advanced, first: true", "advanced, first: false")
	if got, want := standby.receiver.Position(), active.sender.Position(); got != want {
		t.Errorf("got position %+v, want %+v", got, want)
	}

	standby.receiver.Join(standby.source, generation)
	standby.receive(t, frames, joining) // They answer the earlier join.
	standby.receiver.Cancel()
	standby.receive(t, frames, idle)
}

func TestGrantBetweenTheChunksOfItsShardReachesTheStandby(t *testing.T) {
	t.Parallel()
	active, standby, l := newActiveNode(), newNode(), newLink("a")
	active.sender.env.Sizes.Chunk = 1
	shard := active.sender.shards.Of([]byte("1")) // The key of the first decision.
	for i := 0; shard.Table.Leases() < 2; i++ {
		held := lockcore.Held{Key: fmt.Append(nil, "old", i), Token: 9, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
		if active.sender.shards.Of(held.Key) == shard {
			if err := shard.Table.RestoreHeld(0, &held); err != nil {
				t.Fatal(err)
			}
		}
	}
	standby.receiver.Join(standby.source, generation)
	active.sender.StartSync(l, oplog.JoinFrame{ID: 1})
	for l.follower.chunks.Empty() {
		standby.receive(t, slices.Collect(nodetest.Frames(active.sender.Pull(l, nil, 1))), loading)
	}
	active.decide()
	frames := active.pull(l)
	entries := slices.IndexFunc(frames, func(frame []byte) bool { return oplog.Kind(frame[0]) == oplog.Entries })
	if entries != 2 {
		t.Fatalf("the entry is frame %d, want it after the shard's two remaining chunks", entries)
	}
	standby.receive(t, frames, following)
	if got := standby.receiver.shards.Items(); got != 3 {
		t.Errorf("the standby has %d locks, want 3", got)
	}
}

func TestFetchIsCompleteOnlyWithAllShards(t *testing.T) {
	t.Parallel()
	for _, received := range []int{shards.Count - 1, shards.Count} {
		source, n, l := newActiveNode(), newNode(), newLink("a")
		n.receiver.Fetch(n.source)
		source.sender.StartFetch(l, oplog.JoinFrame{ID: 1, Fetch: true}, source.sender.Position())
		frames := source.pull(l)
		n.receive(t, frames[:1+received], loading)
		n.receive(t, frames[len(frames)-1:], idle)
		n.expectEvents(t, fmt.Sprint("fetched, complete: ", received == shards.Count))
	}
}
