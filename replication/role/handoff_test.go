package role

import (
	"errors"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

// handing returns the first of two nodes while it hands off to the other one.
func handing(t *testing.T) *node {
	a := active(t)
	out, err := a.Handoff(a.at, "", 0)
	if err != nil {
		t.Fatal(err)
	}
	a.take(out)
	a.expect("freeze", "offer b")
	a.expectRole(HandingOff)
	return a
}

// offered is the id of the handoff under way.
func (n *node) offered() uint64 { return n.handoff.id }

func TestTheGiverOfAHandoff(t *testing.T) {
	t.Run("is a standby in the end", func(t *testing.T) {
		a := handing(t)
		a.gets("b", Message{Ready: a.offered()})
		a.expect("take over b", "demote", "park", "ask b")
		a.expectRole(Fenced)
		a.hears("b", Heartbeat{Role: Active, Generation: clock + 2})
		a.expect("redirect b 1800000002", "join b 1800000002")
		a.expectRole(Standby)
	})
	for name, fail := range map[string]func(a *node){
		"does not answer": func(a *node) { a.after(timeout, "b") },
		"crashes":         func(a *node) { a.crashed("b") },
		"is silent":       func(a *node) { a.after(timeout) },
		"is not in sync":  func(a *node) { a.take(a.Synced(a.at, "b", false)) },
		"says ready too late": func(a *node) {
			id := a.offered()
			a.after(timeout, "b")
			a.gets("b", Message{Ready: id})
		},
	} {
		t.Run("goes on if the successor "+name, func(t *testing.T) {
			a := handing(t)
			fail(a)
			if len(a.wants) == 2 && a.wants[0] == "close b" {
				a.wants = a.wants[1:]
			}
			a.expect("thaw")
			a.expectRole(Active)
		})
	}
	t.Run("passes over what is said of another handoff", func(t *testing.T) {
		a := handing(t)
		a.gets("b", Message{Ready: a.offered() + 1})
		a.gets("b", Message{TakeOver: a.offered()})
		a.expect()
		a.expectRole(HandingOff)
	})
	t.Run("gives way at once to another active node", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.crashed("a")
		b.hears("c", Heartbeat{})
		b.after(2*heartbeat, "c")
		b.expect("ask c")
		b.answers("c", Heartbeat{})
		b.expect("promote 1800000000")
		b.hears("c", Heartbeat{Generation: clock, Active: "b"})
		b.take(b.Synced(b.at, "c", true))
		out, _ := b.Handoff(b.at, "c", 0)
		b.take(out)
		b.expect("freeze", "offer c")
		b.linked("a")
		b.hears("a", Heartbeat{Role: Active, Generation: clock + 2})
		b.expect("demote rival", "park", "redirect a 1800000002", "join a 1800000002")
	})
}

// fenced returns a node that has sent "take over" and has heard nothing since.
func fenced(t *testing.T) *node {
	a := handing(t)
	a.gets("b", Message{Ready: a.offered()})
	a.expect("take over b", "demote", "park", "ask b")
	return a
}

// From "take over" on, the giver can be active again only as any node can.
func TestAfterTakeOverTheGiverIsFenced(t *testing.T) {
	t.Run("while it hears nothing", func(t *testing.T) {
		a := fenced(t)
		a.after(timeout-time.Millisecond, "b")
		a.expect()
		a.expectRole(Fenced)
	})
	t.Run("and asks anew on another link", func(t *testing.T) {
		a := fenced(t)
		a.take(a.Unlinked(a.at, "b"))
		a.linked("b")
		a.expect("ask b")
		a.expectRole(Fenced)
	})
	t.Run("until the successor says that it has not taken over", func(t *testing.T) {
		a := fenced(t)
		a.answers("b", Heartbeat{Generation: clock})
		a.expect("ask b")
		a.expectRole(Candidate)
		a.answers("b", Heartbeat{Generation: clock})
		a.expect("promote 1800000002")
	})
	t.Run("until the successor is dead", func(t *testing.T) {
		a := fenced(t)
		a.crashed("b")
		a.expect("promote 1800000002")
	})
	t.Run("whatever the successor has said before", func(t *testing.T) {
		a := fenced(t)
		a.hears("b", Heartbeat{Generation: clock, Active: "a"})
		a.expect()
		a.expectRole(Fenced)
	})
}

func TestAHandoffIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		node *node
		to   string
		want error
	}{
		"by a standby":                  {started(t, "a", "a", "b"), "", ErrNotActive},
		"during another":                {handing(t), "", ErrUnderWay},
		"to itself":                     {active(t), "a", ErrNoSuccessor},
		"to a stranger":                 {active(t), "x", ErrNoSuccessor},
		"to one that is not in sync":    {unsynced(t), "b", ErrNoSuccessor},
		"if nobody is in sync":          {unsynced(t), "", ErrNoSuccessor},
		"to one that is about to leave": {leaving(t), "b", ErrNoSuccessor},
	} {
		before := c.node.Role()
		out, err := c.node.Handoff(c.node.at, c.to, 0)
		c.node.take(out)
		if !errors.Is(err, c.want) || c.node.Role() != before || len(c.node.wants) > 0 {
			t.Errorf("%s: %v, then %s, which wants %q", name, err, c.node.Role(), c.node.wants)
		}
	}
}

func unsynced(t *testing.T) *node {
	a := active(t)
	a.take(a.Synced(a.at, "b", false))
	return a
}

func leaving(t *testing.T) *node {
	a := active(t)
	a.hears("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
	return a
}

// successor returns the second of two nodes, which follows the first one and has its
// log up to 10.
func successor(t *testing.T) *node {
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	b.expect("redirect a 7", "join a 7")
	b.at.Copy = oplog.Position{Generation: 7, Index: 10}
	return b
}

func TestTheSuccessorInAHandoff(t *testing.T) {
	t.Run("is ready once it has everything, and then active", func(t *testing.T) {
		b := successor(t)
		b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 11}})
		b.expect()
		if !b.Offered() {
			t.Error("it does not say that it waits for the rest")
		}
		b.at.Copy.Index = 11
		b.take(b.Progress(b.at))
		b.expect("ready a")
		b.gets("a", Message{TakeOver: 3})
		b.expect("promote 1800000000 planned")
		b.expectRole(Active)
	})
	for name, m := range map[string]Message{
		"an offer of another generation": {Offer: &Offer{ID: 3, Generation: 6, Index: 1}},
		"a take over without an offer":   {TakeOver: 3},
	} {
		t.Run("passes over "+name, func(t *testing.T) {
			b := successor(t)
			b.gets("a", m)
			b.expect()
			b.expectRole(Standby)
		})
	}
	t.Run("takes no offer of one that it does not follow", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("a", "c")
		b.hears("a", Heartbeat{Role: Active, Generation: 7})
		b.expect("redirect a 7", "join a 7")
		b.at.Copy.Generation = 7
		b.hears("c", Heartbeat{Generation: 7, Active: "a"})
		b.gets("c", Message{Offer: &Offer{ID: 3, Generation: 7}})
		b.gets("c", Message{TakeOver: 3})
		b.expect()
	})
	t.Run("takes no offer while it stops", func(t *testing.T) {
		b := successor(t)
		b.take(b.Stop(b.at, timeout))
		b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.gets("a", Message{TakeOver: 3})
		b.expect()
	})
	t.Run("does not take over what it was not ready for", func(t *testing.T) {
		b := successor(t)
		b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 11}})
		b.gets("a", Message{TakeOver: 3})
		b.expect()
		b.gets("a", Message{Offer: &Offer{ID: 4, Generation: 7, Index: 10}})
		b.expect("ready a")
		b.gets("a", Message{TakeOver: 3})
		b.expect()
	})
	t.Run("takes over as after a crash if the giver dies", func(t *testing.T) {
		b := successor(t)
		b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.expect("ready a")
		b.crashed("a")
		b.expect("park", "promote 1800000000")
	})
	t.Run("forgets an offer when another node is active", func(t *testing.T) {
		b := successor(t)
		b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.expect("ready a")
		b.hears("a", Heartbeat{Role: Active, Generation: 9})
		b.expect("redirect a 9", "join a 9")
		b.gets("a", Message{TakeOver: 3})
		b.expect()
	})
}

func TestTheSuccessorIsTheFirstThatCanBeReached(t *testing.T) {
	a := started(t, "a", "a", "d", "b", "c")
	a.linked("b", "c", "d")
	follows := func(addr string, unreachable bool) {
		a.hears(addr, Heartbeat{Generation: a.Generation(), Active: "a", Unreachable: unreachable})
		a.take(a.Synced(a.at, addr, true))
	}
	for _, addr := range []string{"b", "c", "d"} {
		a.hears(addr, Heartbeat{})
	}
	for _, addr := range []string{"b", "c", "d"} {
		a.answers(addr, Heartbeat{})
	}
	a.expectRole(Active)
	for _, c := range []struct {
		addr        string
		unreachable bool
		want        string
	}{
		{"c", false, "c"}, {"b", false, "b"}, {"d", false, "d"}, {"d", true, "b"}, {"b", true, "c"}, {"c", true, "d"},
	} {
		if follows(c.addr, c.unreachable); a.Successor() != c.want {
			t.Errorf("after %+v it is %q", c, a.Successor())
		}
	}
}

// A node that stops hands off, and tries again soon if that fails.
func TestWhoStopsHandsOff(t *testing.T) {
	a := active(t)
	a.take(a.Stop(a.at, timeout/2))
	a.expect("freeze", "offer b")
	a.after(timeout/2, "b")
	a.expect("thaw")
	a.after(heartbeat, "b")
	a.expect("freeze", "offer b")
	a.gets("b", Message{Ready: a.offered()})
	a.expect("take over b", "demote", "park", "ask b")
	a.hears("b", Heartbeat{Role: Active, Generation: clock + 2})
	a.expect("redirect b 1800000002", "join b 1800000002")
	a.crashed("b")
	a.expect("park")
	a.after(5 * timeout)
	a.expect()
}

// A node that stops waits for a peer that may soon be its successor.
func TestWhoMayBeASuccessorSoon(t *testing.T) {
	a := active(t)
	if a.ExpectsSuccessor() {
		t.Error("one that is in sync is still expected to be")
	}
	a.take(a.Synced(a.at, "b", false))
	if !a.ExpectsSuccessor() {
		t.Error("one that lives is not expected to be in sync")
	}
	a.hears("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
	if a.ExpectsSuccessor() {
		t.Error("one that stops is expected to be in sync")
	}
	a.crashed("b")
	a.linked("b")
	if !a.ExpectsSuccessor() {
		t.Error("one that has just come back is not expected to be in sync")
	}
	a.after(timeout)
	if a.ExpectsSuccessor() {
		t.Error("one that is silent is expected to be in sync")
	}
	a = active(t)
	a.hears("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
	a.take(a.Unlinked(a.at, "b"))
	a.linked("b")
	if !a.ExpectsSuccessor() {
		t.Error("one that was restarted so fast that nobody missed it is not expected to be in sync")
	}
}

// A node may follow one that only others hear. That has to say what it is before anything
// else counts.
func TestNoHandoffFromANodeThatHasNotSaidWhatItIs(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.linked("c")
	b.hears("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b"}})
	b.linked("a")
	b.expect("redirect a 7", "join a 7", "join a 7")
	b.at.Copy = oplog.Position{Generation: 7}
	b.gets("a", Message{Offer: &Offer{ID: 1, Generation: 7}})
	b.gets("a", Message{TakeOver: 1})
	b.expect()
	b.expectRole(Standby)
}

func TestTheGiverAcceptsReadyOnlyForTheHandoffUnderWay(t *testing.T) {
	a := activeAlone(t, "a", "a", "b", "c")
	a.returns("b")
	a.returns("c")
	a.take(a.Stop(a.at, timeout))
	first := a.offered()
	a.after(timeout+heartbeat, "b", "c")
	a.gets("b", Message{Ready: first})
	a.gets("c", Message{Ready: a.offered()})
	a.expect("freeze", "offer b", "thaw", "freeze", "offer b")
	a.gets("b", Message{Ready: a.offered()})
	a.linked("c")
	a.expect("take over b", "demote", "park", "ask b")
}

func TestAHandoffFailsIfAReloadRemovesTheDeadSuccessor(t *testing.T) {
	a := handing(t)
	a.after(timeout - heartbeat)
	a.pass(heartbeat)
	a.take(a.Configure(a.at, a.config("a", "a")))
	a.expect("thaw")
}

func TestAStandbyMustCatchUpAgainToBeASuccessor(t *testing.T) {
	relinked := active(t)
	relinked.linked("b")
	activeAgain := fenced(t)
	for range 2 {
		activeAgain.answers("b", Heartbeat{Generation: clock})
	}
	for name, a := range map[string]*node{"on a new link": relinked, "in a new reign": activeAgain} {
		if a.expectRole(Active); a.Successor() != "" {
			t.Errorf("%s, b still counts as in sync", name)
		}
	}
}

func TestAnOfferEndsWithItsGiver(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a")
	c.hears("a", Heartbeat{Role: Active, Generation: 7})
	c.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 1}})
	c.crashed("a")
	c.at.Copy = oplog.Position{Generation: 7, Index: 1}
	c.take(c.Progress(c.at))
	c.expect("redirect a 7", "join a 7", "park")
}

func TestALateAnswerToAnEarlierQuestionDoesNotEndTheFence(t *testing.T) {
	a := handing(t)
	earlier := a.peer("b").asked
	a.gets("b", Message{Ready: a.offered()})
	a.hears("b", Heartbeat{Generation: clock, Answers: earlier})
	a.expectRole(Fenced)
}
