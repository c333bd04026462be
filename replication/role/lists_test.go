package role

import (
	"slices"
	"testing"
	"time"
)

func TestUnlistedActiveNodeIsFollowed(t *testing.T) {
	b := started(t, "b", "b", "c")
	b.linked("c")
	b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b"}, Peers: []string{"a", "b", "c"}})
	b.expect("redirect a 7", "join a 7")
	b.expectRole(Standby)
	b.heartbeatFrom("c", Heartbeat{Generation: 7, Peers: []string{"a", "b", "c"}})
	b.expect("buffer", "ask c")
}

// If only one of two active nodes lists the other, they must not outbid each other forever.
func TestActiveNodeYieldsToUnlistedRival(t *testing.T) {
	b := started(t, "b", "b", "c")
	b.linked("c")
	b.crashed("c")
	b.run(3 * heartbeat)
	b.expect("promote 1800000000")
	b.linked("c")
	b.heartbeatFrom("c", Heartbeat{Generation: clock - 1, Active: "a", Hears: []string{"a"}})
	b.expectRole(Active)
	b.heartbeatFrom("c", Heartbeat{Generation: clock + 2, Active: "a", Hears: []string{"a"}})
	b.expect("demote rival", "buffer", "redirect a 1800000002", "join a 1800000002")
}

// Each node is first on its own list. They must not outbid each other forever.
func TestAddressDecidesBetweenRivalsWithDifferentLists(t *testing.T) {
	a, b := started(t, "a", "a", "b"), started(t, "b", "b", "a")
	for _, n := range []*node{a, b} {
		n.run(timeout)
		n.expect("promote 1800000001")
	}
	a.linked("b")
	b.linked("a")
	b.heartbeatFrom("a", *a.sent["b"])
	b.expect("demote rival", "buffer")
	a.heartbeatFrom("b", *b.sent["a"])
	a.expect("bump 1800000004")
	b.heartbeatFrom("a", *a.sent["b"])
	b.expect("redirect a 1800000004", "join a 1800000004")
}

// Neither node knows the other's list, so they can only limit the rate.
func TestUnreachableRivalIsOutbidOncePerTimeout(t *testing.T) {
	a := started(t, "a", "a", "b", "c")
	a.run(timeout)
	a.expect("promote 1800000001")
	a.linked("c")
	outbid := func(generation uint64) {
		t.Helper()
		a.heartbeatFrom("c", Heartbeat{Generation: generation, Active: "b", Hears: []string{"a", "b"}, Peers: []string{"b", "a", "c"}})
	}
	outbid(clock + 3)
	a.expect("bump 1800000005")
	outbid(clock + 7)
	a.run(timeout/2, "c")
	a.expect()
	a.run(timeout/2, "c")
	a.expect("bump 1800000009")

	// Once the rival has stepped down, its grants are merged without delay.
	outbid(clock + 11)
	a.expect()
	a.linked("b")
	a.heartbeatFrom("b", Heartbeat{Generation: clock + 12})
	a.expect("bump 1800000014")
}

func TestAddressDecidesBetweenCandidatesWithDifferentLists(t *testing.T) {
	b := started(t, "b", "b", "a")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Peers: []string{"a", "b"}})
	b.run(5*timeout, "a")
	b.expect()
	b.heartbeatFrom("a", Heartbeat{Peers: []string{"b", "a"}})
	b.expect("ask a")
}

func TestActiveNodesListApplies(t *testing.T) {
	a := started(t, "a", "a", "b", "c")
	a.linked("b", "c")
	a.heartbeatFrom("c", Heartbeat{Role: Active, Generation: 7, Peers: []string{"b", "c"}})
	a.expect("redirect c 7", "join c 7")
	a.heartbeatFrom("b", Heartbeat{Generation: 7, Active: "c", Peers: []string{"b", "c"}})
	if a.sent["c"].Candidate {
		t.Error("not on the active node's list: Candidate = true, want false")
	}
	a.heartbeatFrom("c", Heartbeat{Role: Active, Generation: 7})
	if !a.sent["c"].Candidate {
		t.Error("on the active node's list: Candidate = false, want true")
	}
}

// Tokens carry the node's place in the list.
func TestNewPlaceBumpsGeneration(t *testing.T) {
	a := active(t)
	a.step(Reconfigured{Config: a.config("a", "a", "b", "c")})
	a.expect()
	a.step(Reconfigured{Config: a.config("a", "b", "a")})
	a.expect("bump 1800000002")
	if a.Place() != 1 {
		t.Errorf("Place() = %d, want 1", a.Place())
	}
	a.step(SyncChanged{Peer: "b", InSync: true})
	a.heartbeatFrom("b", Heartbeat{Generation: a.Generation(), Active: "a"})
	a.handsOffAfter(failback, "b")
}

// Two nodes that each list the other first must not pass the role back and forth.
func TestFailbackNeedsEqualLists(t *testing.T) {
	a := active(t)
	a.step(Reconfigured{Config: a.config("a", "b", "a")})
	a.outputs = nil
	a.step(SyncChanged{Peer: "b", InSync: true})
	a.heartbeatFrom("b", Heartbeat{Generation: a.Generation(), Active: "a", Peers: []string{"a", "b"}})
	a.run(10*failback, "b")
	a.expect()
}

func TestUnlistedPeerIsKeptWhileLive(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.linked("a", "c")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a"})
	b.expect("redirect a 7", "join a 7")
	b.step(Reconfigured{Config: b.config("b", "b", "c")})
	b.run(5*timeout, "a", "c")
	b.step(LinkDown{Peer: "a"})
	b.linked("a")
	b.expect("join a 7")
	b.crashed("a")
	b.expect("buffer", "ask c", "forget a")
	b.linked("a")
	b.expect()
}

func TestUnlistedUnknownPeerIsDropped(t *testing.T) {
	a := started(t, "a", "a", "b")
	a.step(Reconfigured{Config: a.config("a", "a")})
	a.expect("promote 1800000000")
	a.linked("b")
	a.expect()
}

// delisted returns the second of two nodes after the first, which it followed, has removed it from
// the peers list.
func delisted(t *testing.T) *node {
	b := standby(t)
	b.step(LinkDown{Peer: "a"})
	b.step(Delisted{Peer: "a"})
	return b
}

// If it became active, clients that still know its address would use it.
func TestDelistedNodeStaysStandby(t *testing.T) {
	b := delisted(t)
	for range 3 * timeout / heartbeat {
		b.run(heartbeat)
		b.step(Delisted{Peer: "a"})
	}
	b.expect("buffer")
	b.expectRole(Standby)

	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: clock})
	b.expect("redirect a 1800000000", "join a 1800000000")
	b.crashed("a")
	b.expect("buffer", "promote 1800000003")
}

func TestDelistedNodeServesWhenClusterIsGone(t *testing.T) {
	b := delisted(t)
	b.run(timeout)
	b.expect("buffer")
	b.step(DialFailed{Peer: "a", Refused: true})
	b.expect("promote 1800000001")
}

func TestStandalonePeerDoesNotBlockFailover(t *testing.T) {
	b := started(t, "b", "a", "b", "x")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	b.step(Delisted{Peer: "x"})
	b.expect("redirect a 7", "join a 7")
	b.crashed("a")
	b.expect("buffer", "promote 1800000000")
}

func TestNewPlaceWhileVerifyingBumpsGeneration(t *testing.T) {
	a := verifying(t)
	a.step(Reconfigured{Config: a.config("a", "b", "a")})
	a.expect()
	a.answerFrom("b", Heartbeat{Generation: clock, Active: "a"})
	a.run(heartbeat, "b")
	a.expect("thaw paused", "bump 1800000060")

	a.pause(time.Minute)
	a.tick()
	a.answerFrom("b", Heartbeat{Generation: clock + 60, Active: "a"})
	a.run(heartbeat, "b")
	a.expect("freeze", "ask b", "thaw paused")
}

// With a shorter timeout the peer dies before the fetch times out, so the reload forgets it.
func TestReloadRemovesPeerDuringFetch(t *testing.T) {
	a := candidate(t)
	a.answerFrom("b", copyAt(5, 11))
	a.answerFrom("c", copyAt(5, 12))
	a.expect("fetch c")
	a.reloadTimeout(timeout / 2)
	a.run(timeout/2-heartbeat, "b")
	a.pause(heartbeat)
	cfg := a.config("a", "a", "b")
	cfg.FailureTimeout = timeout / 2
	a.step(Reconfigured{Config: cfg})
	a.expect("fetch b")
}

func TestReloadWithSamePlaceKeepsGeneration(t *testing.T) {
	b := activeAlone(t, "b", "a", "b")
	b.step(Reconfigured{Config: b.config("b", "a", "b", "c")})
	b.expect()
}

func TestSeveralUnlistedPeersAreKeptWhileLive(t *testing.T) {
	a := activeAlone(t, "a", "a", "b", "c", "d")
	for _, addr := range []string{"b", "c", "d"} {
		a.rejoin(addr)
	}
	a.step(Reconfigured{Config: a.config("a", "a", "c")})
	if got := a.Unlisted(); !slices.Equal(got, []string{"b", "d"}) {
		t.Errorf("the unlisted peers are %q, want b and d", got)
	}
	a.run(timeout, "c")
	a.expect("close b", "close d", "forget b", "forget d")
}

func TestDelistedNodeServesWhenLastPeerCrashes(t *testing.T) {
	b := delisted(t)
	b.crashed("a")
	b.expect("buffer", "promote 1800000000")
}

func TestDelistedNodeWaitsForHeartbeatOnNewLink(t *testing.T) {
	b := delisted(t)
	b.run(timeout)
	b.linked("a")
	b.run(timeout - time.Millisecond)
	b.expect("buffer")
	b.run(time.Millisecond)
	b.expectRole(Active)
}

func TestSecondDelistingIsLogged(t *testing.T) {
	b := delisted(t)
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	b.events = nil
	b.step(LinkDown{Peer: "a"})
	b.step(Delisted{Peer: "a"})
	b.expectEvents("warn taken-off-list a")
}

// leftOut returns the last of three nodes. It follows a, and has a link to b, whose list lacks it.
func leftOut(t *testing.T) *node {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	c.heartbeatFrom("b", Heartbeat{Generation: 7, Active: "a", Peers: []string{"a", "b"}})
	c.expect("redirect a 7", "join a 7")
	return c
}

// rejectedFor lets time pass while a peer answers each dial by saying that it does not list the node.
func (n *node) rejectedFor(d time.Duration, by string) {
	for range d / heartbeat {
		n.step(Delisted{Peer: by})
		n.run(heartbeat)
	}
}

func TestHeartbeatOfAStandbyDoesNotEndADelisting(t *testing.T) {
	c := leftOut(t)
	c.step(LinkDown{Peer: "a"})
	for range 2 * timeout / heartbeat { // From now on, only b says that a is active.
		c.rejectedFor(heartbeat, "a")
		c.heartbeatFrom("b", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "c"}, Peers: []string{"a", "b"}})
	}
	c.crashed("b")
	c.rejectedFor(3*timeout, "a")
	c.expect("buffer")

	c.crashed("a")
	c.expectRole(Active)
}

func TestNodeStaysStandbyAfterAHandoffToAPeerThatRejectsIt(t *testing.T) {
	c := leftOut(t)
	c.crashed("b")
	c.step(Delisted{Peer: "b"})
	c.heartbeatFrom("a", Heartbeat{Generation: 9, Active: "b", Hears: []string{"b", "c"}, Stopping: true})
	c.crashed("a")
	c.events = nil
	c.rejectedFor(3*timeout, "b")
	c.expect("redirect b 9", "join b 9", "buffer")
	c.expectEvents("warn taken-off-list b")

	c.run(timeout + heartbeat) // The successor's machine has vanished.
	c.expectRole(Active)
}

// The standby remembers this node and waits for it, so otherwise neither would serve.
func TestNodeThatOnlyAStandbyRejectsTakesOverAfterACrash(t *testing.T) {
	c := leftOut(t)
	c.crashed("b")
	c.step(Delisted{Peer: "b"})
	c.crashed("a")
	c.expectRole(Active)
}
