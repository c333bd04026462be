package role

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

const unreachableTrouble = "clients cannot reach it at its own address"

func (n *node) expectPeerInfo(addr string, want PeerInfo) {
	n.t.Helper()
	if got := n.PeerInfo(addr); got != want {
		n.t.Fatalf("PeerInfo(%s) = %+v, want %+v", addr, got, want)
	}
}

func TestPeerInfoDescribesPeer(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.expectPeerInfo("x", PeerInfo{})
	b.expectPeerInfo("a", PeerInfo{Heard: b.at.Now})

	b.linked("a")
	h := Heartbeat{Role: Active, Generation: 7, Position: oplog.Position{Generation: 7, Index: 3}, Waiting: new(5)}
	want := PeerInfo{Role: Active, Position: h.Position, Waiting: h.Waiting, Heard: b.at.Now}
	b.heartbeatFrom("a", h)
	b.expectPeerInfo("a", want)

	h.Unreachable, want.Trouble = true, unreachableTrouble
	b.heartbeatFrom("a", h)
	b.expectPeerInfo("a", want)

	h.Peers, want.Trouble = []string{"b", "a"}, "the peers lists differ: this node has [a b], the peer has [b a]"
	b.heartbeatFrom("a", h)
	b.expectPeerInfo("a", want)

	b.run(timeout)
	b.expectPeerInfo("a", PeerInfo{Position: h.Position, Heard: want.Heard})
}

func TestPeerInfoDescribesSelf(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.expectPeerInfo("b", PeerInfo{Role: Starting, Heard: b.at.Now})

	b.linked("a", "c")
	b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a"}})
	b.expectPeerInfo("b", PeerInfo{Role: Standby, Heard: b.at.Now})

	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7, HeldOff: map[string]time.Duration{"b": time.Minute}})
	b.run(heartbeat)
	b.step(SelfChecked{Reachable: false})
	b.expectPeerInfo("b", PeerInfo{Role: Standby, Heard: b.at.Now, HeldOff: time.Minute - heartbeat, Trouble: unreachableTrouble})
}
