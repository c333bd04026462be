package role

import (
	"slices"
	"testing"
)

// fetching returns a candidate that fetches the copy of b. The copy of c is no fuller than its own.
func fetching(t *testing.T) *node {
	a := candidate(t)
	a.answers("b", at(5, 11))
	a.answers("c", at(5, 10))
	a.expect("fetch b")
	return a
}

func TestACandidateFetchesAgainAfterEveryBrokenLink(t *testing.T) {
	a := fetching(t)
	for range 2 {
		a.take(a.Unlinked(a.at, "b"))
		a.linked("b")
		a.expect("ask b")
		a.answers("b", at(5, 11))
		a.expect("fetch b")
	}
}

func TestOtherPeersDoNotDisturbAFetch(t *testing.T) {
	a := fetching(t)
	a.take(a.Fetched(a.at, "c", true))
	a.crashed("c")
	a.expect()
}

func TestACandidateUsesOnlyAnswersOfThisRoundAndLink(t *testing.T) {
	t.Run("a new link voids the answer", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 10))
		a.linked("b")
		a.answers("c", at(5, 10))
		a.expect("ask b")
	})
	t.Run("an answer to another question changes nothing", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 10))
		a.hears("b", Heartbeat{Answers: 99})
		a.answers("c", at(5, 10))
		a.expect("promote 1800000000")
	})
	t.Run("a peer that has not answered has no copy to miss", func(t *testing.T) {
		a := candidate(t)
		a.hears("b", at(5, 11))
		a.events = nil
		a.after(timeout, "b", "c")
		a.expectEvents("became-active a")
	})
}

func TestASecondCandidacyForgetsTheFetchesOfTheFirst(t *testing.T) {
	again := func() *node {
		a := candidate(t)
		a.answers("b", at(5, 12))
		a.answers("c", at(5, 11))
		a.take(a.Fetched(a.at, "b", false))
		a.hears("c", Heartbeat{Role: Active, Generation: 8})
		a.expectRole(Standby)
		a.hears("c", Heartbeat{Generation: 8})
		a.expect("fetch b", "fetch c", "redirect c 8", "join c 8", "park", "ask b", "ask c")
		a.answers("c", at(5, 10))
		a.events = nil
		return a
	}
	a := again()
	a.answers("b", at(5, 12))
	a.expect("fetch b")

	a = again()
	a.answers("b", at(5, 10))
	a.expectEvents("became-active a")
}

func TestACandidateAsksPeersInTheOrderOfTheirAddresses(t *testing.T) {
	list := []string{"a", "d", "b", "c"}
	a := started(t, "a", list...)
	slices.Reverse(list) // The machine has its own copy.
	for _, addr := range []string{"c", "d", "b"} {
		a.linked(addr)
		a.hears(addr, Heartbeat{})
	}
	a.expect("ask b", "ask c", "ask d")
}
