package role

import (
	"testing"
	"time"
)

// b, between a and c: it hears c, and not a.
func TestAPartialPartition(t *testing.T) {
	t.Run("does not make a node active while another one hears the active one", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("a", "c")
		b.hears("a", Heartbeat{Role: Active, Generation: 7})
		b.hears("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b"}})
		b.expect("redirect a 7", "join a 7")
		b.after(5*timeout, "c")
		b.expect("close a")
		b.hears("c", Heartbeat{Generation: 7, Hears: []string{"b"}})
		b.expect("park", "ask c")
	})
	t.Run("keeps the turn of a node that only others hear", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("a", "c")
		b.hears("a", Heartbeat{})
		b.hears("c", Heartbeat{Hears: []string{"a", "b"}})
		b.after(5*timeout, "c")
		b.expect("close a")
		b.hears("c", Heartbeat{Hears: []string{"b"}})
		b.expect("ask c")
	})
	t.Run("ends two reigns by what others tell", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.crashed("a")
		b.hears("c", Heartbeat{Hears: []string{"a", "b"}})
		b.after(3*heartbeat, "c")
		b.expect("ask c")
		b.answers("c", Heartbeat{})
		b.expect("promote 1800000000")
		// c may not know yet that a is active no more.
		b.hears("c", Heartbeat{Generation: clock - 1, Active: "a", Hears: []string{"a", "b"}})
		b.expect()
		b.hears("c", Heartbeat{Generation: clock + 2, Active: "a", Hears: []string{"a", "b"}})
		b.expect("demote rival", "park", "redirect a 1800000002", "join a 1800000002")
	})
}

// Of two active nodes the one of higher priority takes a generation above the other's,
// and the other one steps down.
func TestTwoActiveNodes(t *testing.T) {
	a := active(t)
	a.hears("b", Heartbeat{Role: Active, Generation: clock + 2})
	a.expect("raise 1800000004")
	a.expectRole(Active)
	a.hears("b", Heartbeat{Generation: clock + 2})
	a.expect()

	b := started(t, "b", "a", "b")
	b.after(timeout)
	b.expect("promote 1800000001")
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	// Nobody is followed to an older generation.
	b.expect("demote rival", "park")
	b.after(timeout/2, "a")
	b.expect()
	b.hears("a", Heartbeat{Role: Active, Generation: clock + 3})
	b.expect("redirect a 1800000003", "join a 1800000003")
}

// Of an active node that only others hear, a generation that is the same is enough to
// take another one: two must not have it.
func TestAnotherActiveNodeOfTheSameGeneration(t *testing.T) {
	a := started(t, "a", "a", "b", "c")
	a.linked("c")
	a.hears("c", Heartbeat{})
	a.after(timeout, "c")
	a.expect("ask c")
	a.answers("c", Heartbeat{})
	a.expect("promote 1800000001")
	a.hears("c", Heartbeat{Generation: clock + 1, Active: "b", Hears: []string{"b"}})
	a.expect("raise 1800000003")
}

// Of several active nodes the one of the greatest generation is followed, whatever
// its priority and whoever speaks first.
func TestTheGreatestGenerationIsFollowed(t *testing.T) {
	for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
		generations := map[string]uint64{"a": 7, "b": 9}
		d := started(t, "d", "a", "b", "c", "d")
		d.linked("a", "b")
		for _, addr := range order {
			d.hears(addr, Heartbeat{Role: Active, Generation: generations[addr]})
		}
		if d.Following() != "b" || d.Generation() != 9 {
			t.Errorf("told by %v, it follows %s in %d", order, d.Following(), d.Generation())
		}
	}
}

// Who is not on the list comes after all that are, and strangers come in the order of
// their addresses.
func TestPriorities(t *testing.T) {
	ranks := []string{"x", "a", "c", "b", "y"}
	m := New(Config{Self: "a", Peers: ranks[:3]})
	for i, p := range ranks {
		for j, q := range ranks {
			if m.outranks(p, q) != (i < j) {
				t.Errorf("%s before %s: %t", p, q, m.outranks(p, q))
			}
		}
	}
}

// One that was paused and asks whether it is still active is nobody's rival, but
// while nobody else is active it is the one to follow.
func TestANodeThatAsksWhetherItIsActive(t *testing.T) {
	b := successor(t)
	b.hears("a", Heartbeat{Role: Verifying, Generation: 7})
	b.after(timeout/2, "a")
	b.expect()
	b.expectRole(Standby)

	b = deputy(t, 1)
	b.linked("a")
	b.hears("a", Heartbeat{Role: Verifying, Generation: clock})
	b.expect()
	b.expectRole(Active)
}

// What a node tells of itself goes out at once if it has changed, and else with every
// heartbeat.
func TestHeartbeats(t *testing.T) {
	a := active(t)
	a.after(heartbeat, "b")
	a.told = map[string]*Heartbeat{}
	a.after(heartbeat-time.Millisecond, "b")
	if len(a.told) > 0 {
		t.Error("a heartbeat came early")
	}
	a.after(time.Millisecond, "b")
	h := a.told["b"]
	if h == nil || h.Role != Active || h.Generation != clock || h.Active != "a" || !h.Candidate || len(h.Hears) != 1 {
		t.Fatalf("b is told %+v", h)
	}
	a.take(a.Reachable(a.at, false))
	if h := a.told["b"]; !h.Unreachable {
		t.Errorf("b is told %+v", h)
	}
}

// The node that stays active has to know whose grants are still to come.
func TestRivals(t *testing.T) {
	a := active(t)
	for _, c := range []struct {
		peer Role
		want int
	}{{Standby, 0}, {Active, 1}, {HandingOff, 1}, {Fenced, 0}, {Verifying, 0}} {
		a.hears("b", Heartbeat{Role: c.peer, Generation: clock - 5})
		if got := a.Rivals(); len(got) != c.want {
			t.Errorf("beside a peer that is %s the rivals are %q", c.peer, got)
		}
	}
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: clock})
	if got := b.Rivals(); len(got) != 0 {
		t.Errorf("a standby has the rivals %q", got)
	}
}

// Two active nodes that hear of each other only from followers of followers must not
// outbid each other for ever.
func TestAnActiveNodeGivesWayToOneFarAway(t *testing.T) {
	b := started(t, "b", "a", "b", "d")
	b.linked("d")
	b.hears("d", Heartbeat{})
	b.after(timeout, "d")
	b.expect("ask d")
	b.answers("d", Heartbeat{})
	b.expect("promote 1800000001")
	b.hears("d", Heartbeat{Generation: clock + 5, Active: "a"})
	b.expect("demote rival", "park")
	b.after(3*timeout, "d")
	b.expect()
	b.expectRole(Standby)
	b.hears("d", Heartbeat{Generation: clock + 5})
	b.expect("ask d")
}

// Two standbys that have lost the active node must not make each other follow it again, as
// fast as they can tell, while a third one that has heard it is silent.
func TestOnlyTheWordOfWhoHearsTheActiveNodeCounts(t *testing.T) {
	b := started(t, "b", "a", "b", "c", "d")
	b.linked("c", "d")
	b.hears("d", Heartbeat{Hears: []string{"a", "b", "c"}})
	b.hears("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"b", "d"}})
	b.expect()
	b.hears("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b", "d"}})
	b.expect("redirect a 7", "join a 7")
}

// Three were active. Who steps down for one that steps down itself must not follow the
// third in the generation that both had: that one's next tokens could be smaller than
// those that were issued here.
func TestNobodyIsFollowedInTheGenerationThatANodeHadItself(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.after(timeout)
	c.expect("promote 1800000001")
	c.linked("b")
	c.hears("b", Heartbeat{Role: Active, Generation: 7})
	c.expect("demote rival", "park")
	c.linked("a")
	c.hears("a", Heartbeat{Role: Active, Generation: clock + 1})
	c.expect()

	a := started(t, "a", "a", "b", "c")
	a.after(timeout)
	a.expect("promote 1800000001")
	a.linked("c")
	a.hears("c", *c.told["a"])
	a.expect("raise 1800000004")

	c.hears("a", *a.told["c"])
	c.expect("redirect a 1800000004", "join a 1800000004")
}
