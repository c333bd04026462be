package role

import (
	"slices"
	"testing"
	"time"
)

// A node whose list lacks the active one hears of it from others, and does not
// become active beside it.
func TestAnActiveNodeThatIsNotOnTheListCounts(t *testing.T) {
	b := started(t, "b", "b", "c")
	b.linked("c")
	b.hears("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b"}, Peers: []string{"a", "b", "c"}})
	b.expect("redirect a 7", "join a 7")
	b.expectRole(Standby)
	b.hears("c", Heartbeat{Generation: 7, Peers: []string{"a", "b", "c"}})
	b.expect("park", "ask c")
}

// Two active nodes of which only one lists the other must not outbid each other for
// ever.
func TestAnActiveNodeGivesWayToOneThatIsNotOnItsList(t *testing.T) {
	b := started(t, "b", "b", "c")
	b.linked("c")
	b.crashed("c")
	b.after(3 * heartbeat)
	b.expect("promote 1800000000")
	b.linked("c")
	b.hears("c", Heartbeat{Generation: clock - 1, Active: "a", Hears: []string{"a"}})
	b.expectRole(Active)
	b.hears("c", Heartbeat{Generation: clock + 2, Active: "a", Hears: []string{"a"}})
	b.expect("demote rival", "park", "redirect a 1800000002", "join a 1800000002")
}

// Two active nodes that hear each other, each the first on its own list, must not outbid
// each other for ever, either.
func TestBetweenActiveNodesWithDifferentListsTheAddressesCount(t *testing.T) {
	a, b := started(t, "a", "a", "b"), started(t, "b", "b", "a")
	for _, n := range []*node{a, b} {
		n.after(timeout)
		n.expect("promote 1800000001")
	}
	a.linked("b")
	b.linked("a")
	b.hears("a", *a.told["b"])
	b.expect("demote rival", "park")
	a.hears("b", *b.told["a"])
	a.expect("raise 1800000004")
	b.hears("a", *a.told["b"])
	b.expect("redirect a 1800000004", "join a 1800000004")
}

// If they do not hear each other, they do so once in a timeout: neither knows the other's
// list.
func TestAnActiveNodeOutbidsOneThatItDoesNotHearOnceATimeout(t *testing.T) {
	a := started(t, "a", "a", "b", "c")
	a.after(timeout)
	a.expect("promote 1800000001")
	a.linked("c")
	outbid := func(generation uint64) {
		t.Helper()
		a.hears("c", Heartbeat{Generation: generation, Active: "b", Hears: []string{"a", "b"}, Peers: []string{"b", "a", "c"}})
	}
	outbid(clock + 3)
	a.expect("raise 1800000005")
	outbid(clock + 7)
	a.after(timeout/2, "c")
	a.expect()
	a.after(timeout/2, "c")
	a.expect("raise 1800000009")

	// What the other one granted is taken over at once when it has stepped down.
	outbid(clock + 11)
	a.expect()
	a.linked("b")
	a.hears("b", Heartbeat{Generation: clock + 12})
	a.expect("raise 1800000014")
}

// With different lists and nobody active, the order of the addresses counts.
func TestDifferentListsWithoutAnActiveNode(t *testing.T) {
	b := started(t, "b", "b", "a")
	b.linked("a")
	b.hears("a", Heartbeat{Peers: []string{"a", "b"}})
	b.after(5*timeout, "a")
	b.expect()
	b.hears("a", Heartbeat{Peers: []string{"b", "a"}})
	b.expect("ask a")
}

// What counts is the list of the active node, also for when it is no more.
func TestTheListOfTheActiveNodeCounts(t *testing.T) {
	a := started(t, "a", "a", "b", "c")
	a.linked("b", "c")
	a.hears("c", Heartbeat{Role: Active, Generation: 7, Peers: []string{"b", "c"}})
	a.expect("redirect c 7", "join c 7")
	a.hears("b", Heartbeat{Generation: 7, Active: "c", Peers: []string{"b", "c"}})
	if a.told["c"].Candidate {
		t.Error("a node that is not on the list that counts is a candidate")
	}
	a.hears("c", Heartbeat{Role: Active, Generation: 7})
	if !a.told["c"].Candidate {
		t.Error("a node that is on the list that counts is no candidate")
	}
}

// Tokens carry the place in the list: with another one the next grant needs another
// generation.
func TestAnotherPlaceIsAnotherGeneration(t *testing.T) {
	a := active(t)
	a.take(a.Configure(a.at, a.config("a", "a", "b", "c")))
	a.expect()
	a.take(a.Configure(a.at, a.config("a", "b", "a")))
	a.expect("raise 1800000002")
	if a.Place() != 1 {
		t.Errorf("its place is %d", a.Place())
	}
	a.take(a.Synced(a.at, "b", true))
	a.hears("b", Heartbeat{Generation: a.Generation(), Active: "a"})
	a.handsOffAfter(failback, "b")
}

// Two nodes of which each puts the other one first must not pass the role to and fro.
func TestTheRoleGoesBackOnlyByTheSameList(t *testing.T) {
	a := active(t)
	a.take(a.Configure(a.at, a.config("a", "b", "a")))
	a.wants = nil
	a.take(a.Synced(a.at, "b", true))
	a.hears("b", Heartbeat{Generation: a.Generation(), Active: "a", Peers: []string{"a", "b"}})
	a.after(10*failback, "b")
	a.expect()
}

// A peer that is taken off the list counts as long as it lives.
func TestAPeerThatIsTakenOffTheList(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.linked("a", "c")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	b.hears("c", Heartbeat{Generation: 7, Active: "a"})
	b.expect("redirect a 7", "join a 7")
	b.take(b.Configure(b.at, b.config("b", "b", "c")))
	b.after(5*timeout, "a", "c")
	b.take(b.Unlinked(b.at, "a"))
	b.linked("a")
	b.expect("join a 7")
	b.crashed("a")
	b.expect("park", "ask c", "dismiss a")
	b.linked("a")
	b.expect()
}

// One that is not known to live is nobody any more.
func TestAStrangerIsTakenOffTheList(t *testing.T) {
	a := started(t, "a", "a", "b")
	a.take(a.Configure(a.at, a.config("a", "a")))
	a.expect("promote 1800000000")
	a.linked("b")
	a.expect()
}

// removed returns the second of two nodes, which was in sync with the first one, and
// which that one does not list any more.
func removed(t *testing.T) *node {
	b := successor(t)
	b.take(b.Unlinked(b.at, "a"))
	b.take(b.Disowned(b.at, "a"))
	return b
}

// A node that is taken off the lists of the others does not become active when it
// does not hear them any more: clients that know of it would go there.
func TestANodeThatIsTakenOffTheListsStaysOut(t *testing.T) {
	b := removed(t)
	for range 3 * timeout / heartbeat {
		b.after(heartbeat)
		b.take(b.Disowned(b.at, "a"))
	}
	b.expect("park")
	b.expectRole(Standby)

	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: clock})
	b.expect("redirect a 1800000000", "join a 1800000000")
	b.crashed("a")
	b.expect("park", "promote 1800000003")
}

// Of a cluster that exists no more, the node that was taken off it may be all that is
// left.
func TestANodeThatIsTakenOffTheListsServesWhenNobodyElseDoes(t *testing.T) {
	b := removed(t)
	b.after(timeout)
	b.expect("park")
	b.take(b.DialFailed(b.at, "a", true, false))
	b.expect("promote 1800000001")
}

// A peer that serves alone and knows of nobody does not keep those that know each
// other from going on.
func TestAPeerThatListsNobodyDoesNotKeepTheOthersFromGoingOn(t *testing.T) {
	b := started(t, "b", "a", "b", "x")
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	b.take(b.Disowned(b.at, "x"))
	b.expect("redirect a 7", "join a 7")
	b.crashed("a")
	b.expect("park", "promote 1800000000")
}

func TestAPlaceThatChangesDuringTheCheckAfterAPauseIsAnotherGeneration(t *testing.T) {
	a := woken(t)
	a.take(a.Configure(a.at, a.config("a", "b", "a")))
	a.expect()
	a.answers("b", Heartbeat{Generation: clock, Active: "a"})
	a.after(heartbeat, "b")
	a.expect("thaw paused", "raise 1800000060")

	a.pass(time.Minute)
	a.tick()
	a.answers("b", Heartbeat{Generation: clock + 60, Active: "a"})
	a.after(heartbeat, "b")
	a.expect("freeze", "ask b", "thaw paused")
}

// With a shorter timeout the peer dies before the fetch times out, so the reload forgets it.
func TestAReloadRemovesThePeerWhoseCopyIsBeingFetched(t *testing.T) {
	a := candidate(t)
	a.answers("b", at(5, 11))
	a.answers("c", at(5, 12))
	a.expect("fetch c")
	a.reloadTimeout(timeout / 2)
	a.after(timeout/2-heartbeat, "b")
	a.pass(heartbeat)
	cfg := a.config("a", "a", "b")
	cfg.FailureTimeout = timeout / 2
	a.take(a.Configure(a.at, cfg))
	a.expect("fetch b")
}

func TestAReloadThatKeepsThePlaceKeepsTheGeneration(t *testing.T) {
	b := activeAlone(t, "b", "a", "b")
	b.take(b.Configure(b.at, b.config("b", "a", "b", "c")))
	b.expect()
}

func TestEachOfSeveralUnlistedPeersIsKeptWhileItLives(t *testing.T) {
	a := activeAlone(t, "a", "a", "b", "c", "d")
	for _, addr := range []string{"b", "c", "d"} {
		a.returns(addr)
	}
	a.take(a.Configure(a.at, a.config("a", "a", "c")))
	if got := a.Unlisted(); !slices.Equal(got, []string{"b", "d"}) {
		t.Errorf("the unlisted peers are %q, want b and d", got)
	}
	a.after(timeout, "c")
	a.expect("close b", "close d", "dismiss b", "dismiss d")
}

func TestARemovedNodeServesAtOnceWhenItsLastPeerCrashes(t *testing.T) {
	b := removed(t)
	b.crashed("a")
	b.expect("park", "promote 1800000000")
}

func TestARemovedNodeWaitsOneTimeoutForAHeartbeatOnANewLink(t *testing.T) {
	b := removed(t)
	b.after(timeout)
	b.linked("a")
	b.after(timeout - time.Millisecond)
	b.expect("park")
	b.after(time.Millisecond)
	b.expectRole(Active)
}

func TestASecondRemovalFromTheListIsLoggedAgain(t *testing.T) {
	b := removed(t)
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	b.events = nil
	b.take(b.Unlinked(b.at, "a"))
	b.take(b.Disowned(b.at, "a"))
	b.expectEvents("warn taken-off-list a")
}
