package role

import (
	"testing"
)

// b reaches c but not a.
func TestPartialPartition(t *testing.T) {
	t.Run("no failover while a peer reaches the active node", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("a", "c")
		b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
		b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b"}})
		b.expect("redirect a 7", "join a 7")
		b.run(5*timeout, "c")
		b.expect("close a")
		b.heartbeatFrom("c", Heartbeat{Generation: 7, Hears: []string{"b"}})
		b.expect("buffer", "ask c")
	})
	t.Run("a candidate that only a peer reaches keeps its priority", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("a", "c")
		b.heartbeatFrom("a", Heartbeat{})
		b.heartbeatFrom("c", Heartbeat{Hears: []string{"a", "b"}})
		b.run(5*timeout, "c")
		b.expect("close a")
		b.heartbeatFrom("c", Heartbeat{Hears: []string{"b"}})
		b.expect("ask c")
	})
	t.Run("an indirect claim makes a rival step down", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.crashed("a")
		b.heartbeatFrom("c", Heartbeat{Hears: []string{"a", "b"}})
		b.run(3*heartbeat, "c")
		b.expect("ask c")
		b.answerFrom("c", Heartbeat{})
		b.expect("promote 1800000000")
		// c may not know yet that a is no longer active.
		b.heartbeatFrom("c", Heartbeat{Generation: clock - 1, Active: "a", Hears: []string{"a", "b"}})
		b.expect()
		b.heartbeatFrom("c", Heartbeat{Generation: clock + 2, Active: "a", Hears: []string{"a", "b"}})
		b.expect("demote rival", "buffer", "redirect a 1800000002", "join a 1800000002")
	})
}

// Of two active nodes the one of higher priority takes a generation above the other's,
// and the other one steps down.
func TestTwoActiveNodes(t *testing.T) {
	a := active(t)
	a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: clock + 2})
	a.expect("bump 1800000004")
	a.expectRole(Active)
	a.heartbeatFrom("b", Heartbeat{Generation: clock + 2})
	a.expect()

	b := started(t, "b", "a", "b")
	b.run(timeout)
	b.expect("promote 1800000001")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	// b does not follow an older generation.
	b.expect("demote rival", "buffer")
	b.run(timeout/2, "a")
	b.expect()
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: clock + 3})
	b.expect("redirect a 1800000003", "join a 1800000003")
}

func TestIndirectLowerPriorityRivalIsOutbid(t *testing.T) {
	a := started(t, "a", "a", "b", "c")
	a.linked("c")
	a.heartbeatFrom("c", Heartbeat{})
	a.run(timeout, "c")
	a.expect("ask c")
	a.answerFrom("c", Heartbeat{})
	a.expect("promote 1800000001")
	a.heartbeatFrom("c", Heartbeat{Generation: clock + 1, Active: "b", Hears: []string{"b"}})
	a.expect("bump 1800000003")
}

// Neither priority nor the order of the heartbeats matters.
func TestGreatestGenerationIsFollowed(t *testing.T) {
	for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
		generations := map[string]uint64{"a": 7, "b": 9}
		d := started(t, "d", "a", "b", "c", "d")
		d.linked("a", "b")
		for _, addr := range order {
			d.heartbeatFrom(addr, Heartbeat{Role: Active, Generation: generations[addr]})
		}
		if d.Following() != "b" || d.Generation() != 9 {
			t.Errorf("heartbeats from %v: following %s in generation %d, want b in 9", order, d.Following(), d.Generation())
		}
	}
}

func TestUnlistedNodesRankLastByAddress(t *testing.T) {
	ranks := []string{"x", "a", "c", "b", "y"}
	m := New(Config{Self: "a", Peers: ranks[:3]})
	for i, p := range ranks {
		for j, q := range ranks {
			if m.higherPriority(p, q) != (i < j) {
				t.Errorf("higherPriority(%s, %s) = %t, want the opposite", p, q, m.higherPriority(p, q))
			}
		}
	}
}

func TestVerifyingNodeIsFollowedButNoRival(t *testing.T) {
	b := standby(t)
	b.heartbeatFrom("a", Heartbeat{Role: Verifying, Generation: 7})
	b.run(timeout/2, "a")
	b.expect()
	b.expectRole(Standby)

	b = failedOver(t, 1)
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Verifying, Generation: clock})
	b.expect()
	b.expectRole(Active)
}

// The node that stays active has to know whose grants are still to come.
func TestRivals(t *testing.T) {
	a := active(t)
	for _, c := range []struct {
		peer Role
		want int
	}{{Standby, 0}, {Active, 1}, {HandingOff, 1}, {Fenced, 0}, {Verifying, 0}} {
		a.heartbeatFrom("b", Heartbeat{Role: c.peer, Generation: clock - 5})
		if got := a.Rivals(); len(got) != c.want {
			t.Errorf("peer is %s: got rivals %q, want %d", c.peer, got, c.want)
		}
	}
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: clock})
	if got := b.Rivals(); len(got) != 0 {
		t.Errorf("standby: got rivals %q, want none", got)
	}
}

// Two active nodes that know of each other only through distant followers must not outbid each
// other forever.
func TestActiveNodeYieldsToDistantRival(t *testing.T) {
	b := started(t, "b", "a", "b", "d")
	b.linked("d")
	b.heartbeatFrom("d", Heartbeat{})
	b.run(timeout, "d")
	b.expect("ask d")
	b.answerFrom("d", Heartbeat{})
	b.expect("promote 1800000001")
	b.heartbeatFrom("d", Heartbeat{Generation: clock + 5, Active: "a"})
	b.expect("demote rival", "buffer")
	b.run(3*timeout, "d")
	b.expect()
	b.expectRole(Standby)
	b.heartbeatFrom("d", Heartbeat{Generation: clock + 5})
	b.expect("ask d")
}

// Two standbys that have lost the active node must not make each other follow it again in a loop,
// while a third node that used to reach it is silent.
func TestIndirectClaimNeedsDirectContact(t *testing.T) {
	b := started(t, "b", "a", "b", "c", "d")
	b.linked("c", "d")
	b.heartbeatFrom("d", Heartbeat{Hears: []string{"a", "b", "c"}})
	b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"b", "d"}})
	b.expect()
	b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b", "d"}})
	b.expect("redirect a 7", "join a 7")
}

// Three nodes are active, a and c in the same generation. After c steps down for b it must not
// follow a in that generation, because a's next tokens could be smaller than c's.
func TestDemotedNodeDoesNotFollowItsOwnGeneration(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.run(timeout)
	c.expect("promote 1800000001")
	c.linked("b")
	c.heartbeatFrom("b", Heartbeat{Role: Active, Generation: 7})
	c.expect("demote rival", "buffer")
	c.linked("a")
	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: clock + 1})
	c.expect()

	a := started(t, "a", "a", "b", "c")
	a.run(timeout)
	a.expect("promote 1800000001")
	a.linked("c")
	a.heartbeatFrom("c", *c.sent["a"])
	a.expect("bump 1800000004")

	c.heartbeatFrom("a", *a.sent["c"])
	c.expect("redirect a 1800000004", "join a 1800000004")
}
