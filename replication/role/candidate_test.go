package role

import (
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// fetching returns a candidate that is fetching b's copy. c's copy is not ahead of its own.
func fetching(t *testing.T) *node {
	a := candidate(t)
	a.answerFrom("b", copyAt(5, 11))
	a.answerFrom("c", copyAt(5, 10))
	a.expect("fetch b")
	return a
}

func TestCandidateRefetchesAfterBrokenLink(t *testing.T) {
	a := fetching(t)
	for range 2 {
		a.step(LinkDown{Peer: "b"})
		a.linked("b")
		a.expect("ask b")
		a.answerFrom("b", copyAt(5, 11))
		a.expect("fetch b")
	}
}

func TestOtherPeersDoNotDisturbAFetch(t *testing.T) {
	a := fetching(t)
	a.step(FetchEnded{Peer: "c", OK: true})
	a.crashed("c")
	a.expect()
}

func TestCandidateIgnoresStaleAnswers(t *testing.T) {
	t.Run("a new link voids the answer", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 10))
		a.linked("b")
		a.answerFrom("c", copyAt(5, 10))
		a.expect("ask b")
	})
	t.Run("an answer to another question changes nothing", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 10))
		a.heartbeatFrom("b", Heartbeat{Answers: 99})
		a.answerFrom("c", copyAt(5, 10))
		a.expect("promote 1800000000")
	})
	t.Run("a peer that has not answered has no copy to miss", func(t *testing.T) {
		a := candidate(t)
		a.heartbeatFrom("b", copyAt(5, 11))
		a.events = nil
		a.run(timeout, "b", "c")
		a.expectEvents("became-active a")
	})
}

func TestSecondCandidacyForgetsEarlierFetches(t *testing.T) {
	again := func() *node {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 12))
		a.answerFrom("c", copyAt(5, 11))
		a.step(FetchEnded{Peer: "b", OK: false})
		a.heartbeatFrom("c", Heartbeat{Role: Active, Generation: 8})
		a.expectRole(Standby)
		a.heartbeatFrom("c", Heartbeat{Generation: 8})
		a.expect("fetch b", "fetch c", "redirect c 8", "join c 8", "buffer", "ask b", "ask c")
		a.answerFrom("c", copyAt(5, 10))
		a.events = nil
		return a
	}
	a := again()
	a.answerFrom("b", copyAt(5, 12))
	a.expect("fetch b")

	a = again()
	a.answerFrom("b", copyAt(5, 10))
	a.expectEvents("became-active a")
}

func TestCandidateAsksPeersInAddressOrder(t *testing.T) {
	list := []string{"a", "d", "b", "c"}
	a := started(t, "a", list...)
	slices.Reverse(list) // The machine has its own copy.
	for _, addr := range []string{"c", "d", "b"} {
		a.linked(addr)
		a.heartbeatFrom(addr, Heartbeat{})
	}
	a.expect("ask b", "ask c", "ask d")
}

// candidate returns the first of three nodes as a candidate. Its copy is at generation 5, index 10.
func candidate(t *testing.T) *node {
	a := newNode(t, "a", "a", "b", "c")
	a.at.Copy = oplog.Position{Generation: 5, Index: 10}
	a.step(Started{})
	a.linked("b", "c")
	a.heartbeatFrom("b", Heartbeat{})
	a.heartbeatFrom("c", Heartbeat{})
	a.expect("buffer", "ask b", "ask c")
	return a
}

func copyAt(generation, index uint64) Heartbeat {
	return Heartbeat{Position: oplog.Position{Generation: generation, Index: index}}
}

func TestCandidateUsesMostRecentCopy(t *testing.T) {
	t.Run("its own", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 10))
		a.expect()
		a.answerFrom("c", copyAt(4, 99))
		a.expect("promote 1800000000")
	})
	t.Run("a peer's", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 11))
		a.answerFrom("c", copyAt(5, 12))
		a.expect("fetch c")
		a.run(timeout/2, "b", "c")
		a.expect()
		a.at.Copy = oplog.Position{Generation: 5, Index: 12}
		a.step(FetchEnded{Peer: "c", OK: true})
		a.expect("promote 1800000000")
	})
	t.Run("the next best if the fetch fails", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 11))
		a.answerFrom("c", copyAt(6, 1))
		a.expect("fetch c")
		a.step(FetchEnded{Peer: "c", OK: false})
		a.expect("fetch b")
		a.crashed("b")
		a.expect("promote 1800000000")
	})
	t.Run("its own if an answer times out", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 11))
		a.run(timeout-time.Millisecond, "b", "c")
		a.expect()
		a.run(time.Millisecond, "b", "c")
		a.expect("promote 1800000001")
	})
	t.Run("its own if the fetch times out", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 11))
		a.answerFrom("c", copyAt(5, 10))
		a.expect("fetch b")
		a.run(timeout, "b", "c")
		a.expect("promote 1800000001")
	})
	t.Run("none if another node becomes active", func(t *testing.T) {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 10))
		a.heartbeatFrom("c", Heartbeat{Role: Active, Generation: 8})
		a.expect("redirect c 8", "join c 8")
	})
}
