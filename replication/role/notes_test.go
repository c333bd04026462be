package role

import (
	"slices"
	"testing"
	"time"
)

// expectNotes fails the test unless exactly this was said to the operator since the
// last time.
func (n *node) expectNotes(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.notes, want) {
		n.t.Fatalf("%s says %q, want %q", n.cfg.Self, n.notes, want)
	}
	n.notes = nil
}

// Whoever looks into the log of any node finds out which lists differ, and how.
func TestADifferentPeersListIsToldOncePerChange(t *testing.T) {
	a := active(t)
	a.notes = nil
	told := func(list ...string) {
		for range 3 {
			a.hears("b", Heartbeat{Generation: clock, Active: "a", Peers: list})
		}
	}
	told("a", "b")
	a.expectNotes()
	told("b", "a")
	a.expectNotes("a peer has another peers list: this node has [a b], that one [b a]")
	a.take(a.Configure(a.at, a.config("a", "a", "b", "c")))
	a.expectNotes("a peer has another peers list: this node has [a b c], that one [b a]")
	told("a", "b", "c")
	a.expectNotes("a peer has the same peers list again")
	a.take(a.Configure(a.at, a.config("a", "a", "b")))
	a.expectNotes("a peer has another peers list: this node has [a b], that one [a b c]")
	told("a", "b")
	a.expectNotes("a peer has the same peers list again")
}

func TestTheLogSaysHowAPeerHasEnded(t *testing.T) {
	const alone = "this node is alone: it hears no peer"
	for name, c := range map[string]struct {
		last func(a *node)
		want string
	}{
		"stopped": {func(a *node) {
			a.hears("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
			a.crashed("b")
		}, "a peer has stopped"},
		"crashed": {func(a *node) { a.crashed("b") }, "a peer is dead"},
		"silent":  {func(a *node) { a.after(timeout) }, "a peer is dead"},
		"with another secret": {func(a *node) {
			a.take(a.Unlinked(a.at, "b"))
			for range int(timeout / heartbeat) {
				a.take(a.DialFailed(a.at, "b", false, true))
				a.after(heartbeat)
			}
		}, "a peer accepts this node no more, and counts as dead"},
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.notes = nil
			c.last(a)
			a.expectNotes(c.want, alone)
		})
	}
}

func TestTheLogTellsAPauseFromAClockThatWasSet(t *testing.T) {
	a := active(t)
	a.notes = nil
	a.pass(time.Minute)
	a.tick()
	a.expectNotes("this node was paused for 1m0s")
	a.at.Wall = a.at.Wall.Add(-time.Hour)
	a.pass(heartbeat)
	a.tick()
	a.expectNotes("this machine was suspended, or its clock was set: it went by -59m59.9s within 100ms")
}

// From then on the node can be restarted without a loss.
func TestTheLogSaysWhenAStandbyIsInSync(t *testing.T) {
	a := active(t)
	a.notes = nil
	a.take(a.Synced(a.at, "b", false))
	a.expectNotes()
	a.take(a.Synced(a.at, "b", true))
	a.take(a.Synced(a.at, "b", true))
	a.expectNotes("a standby has all the locks")
}

// The fullest copy, at b, cannot be fetched. The copy at c can.
func TestTheLogWarnsUnlessTheFetchedCopyIsAsFullAsTheFullest(t *testing.T) {
	const warning = "the fuller copy of a peer cannot be had, so some grants may be lost"
	for number, want := range map[uint64][]string{11: {warning, "this node is active"}, 12: {"this node is active"}} {
		a := candidate(t)
		a.answers("b", at(5, 12))
		a.answers("c", at(5, number))
		a.take(a.Fetched(a.at, "b", false))
		a.expect("fetch b", "fetch c")
		a.notes, a.at.Copy.Index = nil, number
		a.take(a.Fetched(a.at, "c", true))
		a.expectNotes(want...)
	}
}

// expectEvents is expectNotes for the stable names of the notes, with their peers and levels.
func (n *node) expectEvents(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.events, want) {
		n.t.Fatalf("%s logs %q, want %q", n.cfg.Self, n.events, want)
	}
	n.events = nil
}

func TestTheLogReportsEveryFailoverAndReturn(t *testing.T) {
	b := successor(t)
	b.expectEvents("peer-alive a", "following a")
	for range 2 {
		b.crashed("a")
		b.expectEvents("warn peer-dead a", "warn alone b", "warn active-lost a", "became-active b")
		b.linked("a")
		b.hears("a", Heartbeat{Role: Active, Generation: b.Generation() + 2})
		b.expectEvents("peer-alive a", "warn stepped-down a", "following a")
	}
}

func TestTheLogReportsEachEventOnce(t *testing.T) {
	starting := func(t *testing.T) *node { return started(t, "a", "a", "b") }
	for _, c := range []struct {
		from func(*testing.T) *node
		do   func(*node)
		want []string
	}{
		{starting, func(a *node) { a.take(a.DialFailed(a.at, "b", false, true)) }, []string{"warn held-back-by-peer b"}},
		{successor, func(b *node) { b.take(b.Unlinked(b.at, "a")); b.take(b.Disowned(b.at, "a")) }, []string{"warn taken-off-list a"}},
		{candidate, func(a *node) { a.answers("b", at(6, 1)); a.answers("c", at(5, 1)) }, []string{"fetching-copy b"}},
		{active, func(a *node) { a.hears("b", Heartbeat{Generation: clock + 5}) }, []string{"warn generation-raised a"}},
		{active, func(a *node) { a.take(a.Reachable(a.at, false)) }, []string{"warn unreachable a", "handoff-started b"}},
		{handing, func(a *node) { a.after(timeout, "b") }, []string{"warn handoff-failed b"}},
		{handing, func(a *node) { a.gets("b", Message{Ready: a.offered()}) }, []string{"handoff-done b"}},
		{woken, func(a *node) { a.answers("b", Heartbeat{}); a.after(heartbeat) }, []string{"still-active a"}},
		{
			woken, func(a *node) { a.answers("b", Heartbeat{Role: Active, Generation: clock + 2}) },
			[]string{"warn stepped-down-after-pause b", "following b"},
		},
	} {
		t.Run(c.want[0], func(t *testing.T) {
			n := c.from(t)
			n.events = nil
			c.do(n)
			n.expectEvents(c.want...)
			c.do(n)
			n.expectEvents()
		})
	}
}

func TestTheLogReportsEveryChangeOfReachability(t *testing.T) {
	a := started(t, "a", "a", "b")
	for range 2 {
		a.take(a.Reachable(a.at, false))
		a.take(a.Reachable(a.at, true))
		a.expectEvents("warn unreachable a", "reachable a")
	}
}

func TestTheLogBlamesTheWallClockUnlessThePauseWasLongEnough(t *testing.T) {
	for pause, want := range map[time.Duration]string{timeout / 2: "warn clock-jumped a", timeout/2 + 1: "warn paused a"} {
		a := started(t, "a", "a", "b")
		a.pass(pause)
		a.at.Wall = a.at.Wall.Add(time.Hour)
		a.tick()
		a.expectEvents(want)
	}
}
