package role

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

const unreachableTrouble = "clients cannot reach it at its own address"

func (n *node) expectKnown(addr string, want PeerInfo) {
	n.t.Helper()
	if got := n.PeerInfo(addr); got != want {
		n.t.Fatalf("%s is known as %+v, want %+v", addr, got, want)
	}
}

func TestKnownDescribesAPeer(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.expectKnown("x", PeerInfo{})
	b.expectKnown("a", PeerInfo{Heard: b.at.Now})

	b.linked("a")
	h := Heartbeat{Role: Active, Generation: 7, Position: oplog.Position{Generation: 7, Index: 3}, Waiting: new(5)}
	want := PeerInfo{Role: Active, Position: h.Position, Waiting: h.Waiting, Heard: b.at.Now}
	b.hears("a", h)
	b.expectKnown("a", want)

	h.Unreachable, want.Trouble = true, unreachableTrouble
	b.hears("a", h)
	b.expectKnown("a", want)

	h.Peers, want.Trouble = []string{"b", "a"}, "a peer has another peers list: this node has [a b], that one [b a]"
	b.hears("a", h)
	b.expectKnown("a", want)

	b.after(timeout)
	b.expectKnown("a", PeerInfo{Position: h.Position, Heard: want.Heard})
}

func TestKnownDescribesTheNodeItself(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.expectKnown("b", PeerInfo{Role: Starting, Heard: b.at.Now})

	b.linked("a", "c")
	b.hears("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a"}})
	b.expectKnown("b", PeerInfo{Role: Standby, Heard: b.at.Now})

	b.hears("a", Heartbeat{Role: Active, Generation: 7, HeldOff: map[string]time.Duration{"b": time.Minute}})
	b.after(heartbeat)
	b.take(b.Reachable(b.at, false))
	b.expectKnown("b", PeerInfo{Role: Standby, Heard: b.at.Now, HeldOff: time.Minute - heartbeat, Trouble: unreachableTrouble})
}
