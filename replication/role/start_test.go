package role

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

func TestANodeAloneIsActiveAtOnce(t *testing.T) {
	a := newNode(t, "a", "a")
	a.take(a.Start(a.at, 0))
	a.expect("park", "promote 1800000000")
}

func TestTheGenerationIsGreaterThanTheStoredOne(t *testing.T) {
	a := newNode(t, "a", "a")
	a.take(a.Start(a.at, clock+5))
	a.expect("park", "promote 1800000006")
}

// A node that starts listens until it knows of every peer what it is, or that it is
// not.
func TestANodeListensBeforeItIsActive(t *testing.T) {
	t.Run("a peer that is silent", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.after(timeout - time.Millisecond)
		a.expect()
		a.after(time.Millisecond)
		a.expect("promote 1800000001")
	})
	t.Run("a peer whose port is closed, for two heartbeats", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.take(a.DialFailed(a.at, "b", true, false))
		a.after(2*heartbeat - time.Millisecond)
		a.expect()
		a.after(time.Millisecond)
		a.expect("promote 1800000000")
	})
	t.Run("a peer whose port was closed, and whose host is silent now", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.take(a.DialFailed(a.at, "b", true, false))
		a.take(a.DialFailed(a.at, "b", false, false))
		a.after(timeout - time.Millisecond)
		a.expect()
	})
	t.Run("a peer that does not accept it, for as long as it is there", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		for range 50 {
			a.take(a.DialFailed(a.at, "b", false, true))
			a.after(heartbeat)
		}
		a.expect()
		a.expectRole(Starting)
		a.take(a.DialFailed(a.at, "b", true, false))
		a.after(3 * heartbeat)
		a.expect("promote 1800000005")
	})
	t.Run("one of two peers that has not said yet what it is", func(t *testing.T) {
		a := started(t, "a", "a", "b", "c")
		a.linked("b", "c")
		a.hears("b", Heartbeat{})
		a.expect()
		a.hears("c", Heartbeat{})
		a.expect("ask b", "ask c")
	})
	t.Run("a peer that is active", func(t *testing.T) {
		a := started(t, "a", "a", "b", "c")
		a.linked("b")
		a.hears("b", Heartbeat{Role: Active, Generation: 7})
		a.expect("redirect b 7", "join b 7")
	})
}

// Also a node that has found the active one at once, and loses it at once, listens until it
// knows of everybody.
func TestANodeThatLosesTheActiveOneAtItsStartListensOn(t *testing.T) {
	t.Run("one that it has only heard of", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.hears("c", Heartbeat{Active: "a", Generation: 7, Hears: []string{"a"}})
		b.expect("redirect a 7", "join a 7")
		b.linked("a")
		b.expect("join a 7")
		b.crashed("c")
		b.expect("park")
		b.hears("a", Heartbeat{Role: Active, Generation: 7})
		b.expect("redirect a 7", "join a 7")
	})
	t.Run("one that has crashed", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.hears("c", Heartbeat{Role: Active, Generation: 7})
		b.expect("redirect c 7", "join c 7")
		b.crashed("c")
		b.expect("park")
		b.after(timeout - time.Millisecond)
		b.expect()
		b.after(time.Millisecond)
		b.expect("promote 1800000001")
	})
}

func TestTheFirstOfTheLivingIsActive(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.linked("a", "c")
	b.hears("a", Heartbeat{})
	b.hears("c", Heartbeat{})
	b.after(5*timeout, "a", "c")
	b.expect()
	b.crashed("a")
	b.expect("ask c")
	b.answers("c", Heartbeat{})
	b.expect("promote 1800000005")
}

// A node that stops is no candidate.
func TestWhoStopsIsPassedOver(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.hears("a", Heartbeat{Stopping: true})
	b.expect("ask a")
	b.answers("a", Heartbeat{Stopping: true})
	b.expect("promote 1800000000")

	a := started(t, "a", "a", "b")
	a.take(a.Stop(a.at, timeout))
	a.after(5 * timeout)
	a.expect()
	a.expectRole(Standby)
}

// candidate returns the first of three nodes, which is about to be active and has the
// copy of generation 5 up to 10.
func candidate(t *testing.T) *node {
	a := newNode(t, "a", "a", "b", "c")
	a.at.Copy = oplog.Position{Generation: 5, Index: 10}
	a.take(a.Start(a.at, 0))
	a.linked("b", "c")
	a.hears("b", Heartbeat{})
	a.hears("c", Heartbeat{})
	a.expect("park", "ask b", "ask c")
	return a
}

func at(generation, number uint64) Heartbeat {
	return Heartbeat{Position: oplog.Position{Generation: generation, Index: number}}
}

func TestACandidateTakesTheFullestCopy(t *testing.T) {
	t.Run("its own", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 10))
		a.expect()
		a.answers("c", at(4, 99))
		a.expect("promote 1800000000")
	})
	t.Run("that of a peer", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 11))
		a.answers("c", at(5, 12))
		a.expect("fetch c")
		a.after(timeout/2, "b", "c")
		a.expect()
		a.at.Copy = oplog.Position{Generation: 5, Index: 12}
		a.take(a.Fetched(a.at, "c", true))
		a.expect("promote 1800000000")
	})
	t.Run("the next best, if the first cannot be had", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 11))
		a.answers("c", at(6, 1))
		a.expect("fetch c")
		a.take(a.Fetched(a.at, "c", false))
		a.expect("fetch b")
		a.crashed("b")
		a.expect("promote 1800000000")
	})
	t.Run("what there is, after the failure timeout", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 11))
		a.after(timeout-time.Millisecond, "b", "c")
		a.expect()
		a.after(time.Millisecond, "b", "c")
		a.expect("promote 1800000001")
	})
	t.Run("none of a fetch that takes too long", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 11))
		a.answers("c", at(5, 10))
		a.expect("fetch b")
		a.after(timeout, "b", "c")
		a.expect("promote 1800000001")
	})
	t.Run("and gives up for one that is active", func(t *testing.T) {
		a := candidate(t)
		a.answers("b", at(5, 10))
		a.hears("c", Heartbeat{Role: Active, Generation: 8})
		a.expect("redirect c 8", "join c 8")
	})
}
