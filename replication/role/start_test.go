package role

import (
	"testing"
	"time"
)

func TestSingleNodeIsActiveAtOnce(t *testing.T) {
	a := newNode(t, "a", "a")
	a.step(Started{})
	a.expect("buffer", "promote 1800000000")
}

func TestGenerationExceedsStoredOne(t *testing.T) {
	a := newNode(t, "a", "a")
	a.step(Started{Stored: clock + 5})
	a.expect("buffer", "promote 1800000006")
}

func TestStartingNodeWaitsForPeers(t *testing.T) {
	t.Run("a peer that is silent", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.run(timeout - time.Millisecond)
		a.expect()
		a.run(time.Millisecond)
		a.expect("promote 1800000001")
	})
	t.Run("a peer whose port is closed, for two heartbeats", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.step(DialFailed{Peer: "b", Refused: true})
		a.run(2*heartbeat - time.Millisecond)
		a.expect()
		a.run(time.Millisecond)
		a.expect("promote 1800000000")
	})
	t.Run("a peer whose port was closed, and whose host is silent now", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.step(DialFailed{Peer: "b", Refused: true})
		a.step(DialFailed{Peer: "b"})
		a.run(timeout - time.Millisecond)
		a.expect()
	})
	t.Run("a peer that rejects it, for as long as that peer runs", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		for range 50 {
			a.step(DialFailed{Peer: "b", Rejected: true})
			a.run(heartbeat)
		}
		a.expect()
		a.expectRole(Starting)
		a.step(DialFailed{Peer: "b", Refused: true})
		a.run(3 * heartbeat)
		a.expect("promote 1800000005")
	})
	t.Run("a linked peer that has sent no heartbeat yet", func(t *testing.T) {
		a := started(t, "a", "a", "b", "c")
		a.linked("b", "c")
		a.heartbeatFrom("b", Heartbeat{})
		a.expect()
		a.heartbeatFrom("c", Heartbeat{})
		a.expect("ask b", "ask c")
	})
	t.Run("a peer that is active", func(t *testing.T) {
		a := started(t, "a", "a", "b", "c")
		a.linked("b")
		a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: 7})
		a.expect("redirect b 7", "join b 7")
	})
}

func TestEarlyFailoverWaitsForUnknownPeers(t *testing.T) {
	t.Run("the claim was indirect", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.heartbeatFrom("c", Heartbeat{Active: "a", Generation: 7, Hears: []string{"a"}})
		b.expect("redirect a 7", "join a 7")
		b.linked("a")
		b.expect("join a 7")
		b.crashed("c")
		b.expect("buffer")
		b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
		b.expect("redirect a 7", "join a 7")
	})
	t.Run("the active node crashed", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.heartbeatFrom("c", Heartbeat{Role: Active, Generation: 7})
		b.expect("redirect c 7", "join c 7")
		b.crashed("c")
		b.expect("buffer")
		b.run(timeout - time.Millisecond)
		b.expect()
		b.run(time.Millisecond)
		b.expect("promote 1800000001")
	})
}

func TestFirstLiveCandidateBecomesActive(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.linked("a", "c")
	b.heartbeatFrom("a", Heartbeat{})
	b.heartbeatFrom("c", Heartbeat{})
	b.run(5*timeout, "a", "c")
	b.expect()
	b.crashed("a")
	b.expect("ask c")
	b.answerFrom("c", Heartbeat{})
	b.expect("promote 1800000005")
}

func TestStoppingNodeIsNoCandidate(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Stopping: true})
	b.expect("ask a")
	b.answerFrom("a", Heartbeat{Stopping: true})
	b.expect("promote 1800000000")

	a := started(t, "a", "a", "b")
	a.step(StopRequested{Within: timeout})
	a.run(5 * timeout)
	a.expect()
	a.expectRole(Standby)
}
