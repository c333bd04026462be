package role

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/stream"
)

const unreachableTrouble = "clients cannot reach it at its own address"

func (n *node) expectKnown(addr string, want Known) {
	n.t.Helper()
	if got := n.Known(addr); got != want {
		n.t.Fatalf("%s is known as %+v, want %+v", addr, got, want)
	}
}

func TestKnownDescribesAPeer(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.expectKnown("x", Known{})
	b.expectKnown("a", Known{Heard: b.at.Now})

	b.linked("a")
	h := Heartbeat{Role: Active, Generation: 7, Position: stream.Position{Generation: 7, Number: 3}, Waiting: new(5)}
	want := Known{Role: Active, Position: h.Position, Waiting: h.Waiting, Heard: b.at.Now}
	b.hears("a", h)
	b.expectKnown("a", want)

	h.Unreachable, want.Trouble = true, unreachableTrouble
	b.hears("a", h)
	b.expectKnown("a", want)

	h.Peers, want.Trouble = []string{"b", "a"}, "a peer has another peers list: this node has [a b], that one [b a]"
	b.hears("a", h)
	b.expectKnown("a", want)

	b.after(timeout)
	b.expectKnown("a", Known{Position: h.Position, Heard: want.Heard})
}

func TestKnownDescribesTheNodeItself(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.expectKnown("b", Known{Role: Starting, Heard: b.at.Now})

	b.linked("a", "c")
	b.hears("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a"}})
	b.expectKnown("b", Known{Role: Standby, Heard: b.at.Now})

	b.hears("a", Heartbeat{Role: Active, Generation: 7, HeldOff: map[string]time.Duration{"b": time.Minute}})
	b.after(heartbeat)
	b.take(b.Reachable(b.at, false))
	b.expectKnown("b", Known{Role: Standby, Heard: b.at.Now, HeldOff: time.Minute - heartbeat, Trouble: unreachableTrouble})
}
