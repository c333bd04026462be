package role

import (
	"testing"
	"time"
)

// deputy returns the second of two nodes, which is active because the first one has
// crashed, so often.
func deputy(t *testing.T, crashes int) *node {
	b := started(t, "b", "a", "b")
	for i := range crashes {
		b.linked("a")
		b.hears("a", Heartbeat{Role: Active, Generation: clock + 10*uint64(i)})
		b.wants = nil
		b.crashed("a")
		b.expectRole(Active)
		b.wants = nil
	}
	return b
}

// returns has the first node come back and follow.
func (n *node) returns(addr string) {
	n.linked(addr)
	n.hears(addr, Heartbeat{Generation: n.Generation(), Active: n.cfg.Self})
	n.take(n.Synced(n.at, addr, true))
	n.expect()
}

// handsOffAfter fails the test unless the node hands off to a peer after this time,
// and not before.
func (n *node) handsOffAfter(d time.Duration, to string) {
	n.t.Helper()
	n.after(d-time.Millisecond, to)
	n.expect()
	n.after(time.Millisecond, to)
	n.expect("freeze", "offer "+to)
}

func TestTheFailbackDelayDoublesWithEveryCrash(t *testing.T) {
	for crashes, want := range map[int]time.Duration{
		1: 2 * failback, 2: 4 * failback, 3: 8 * failback, 9: longestFailback,
	} {
		b := deputy(t, crashes)
		b.returns("a")
		b.handsOffAfter(want, "a")
	}
}

func TestACrashIsForgottenInTime(t *testing.T) {
	b := deputy(t, 3)
	b.after(crashMemory)
	b.returns("a")
	b.handsOffAfter(failback, "a")
}

// The delay counts from when the node has everything, each time anew.
func TestTheFailbackDelayBeginsInSync(t *testing.T) {
	b := deputy(t, 1)
	b.linked("a")
	b.hears("a", Heartbeat{Generation: b.Generation(), Active: "b"})
	b.after(time.Minute, "a")
	b.expect()
	b.take(b.Synced(b.at, "a", true))
	b.after(failback, "a")
	b.take(b.Synced(b.at, "a", false))
	b.take(b.Synced(b.at, "a", true))
	b.handsOffAfter(2*failback, "a")
}

// A planned stop is no crash.
func TestAPlannedStopDoublesNothing(t *testing.T) {
	b := successor(t)
	b.hears("a", Heartbeat{Role: Active, Generation: 7, Stopping: true})
	b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
	b.gets("a", Message{TakeOver: 3})
	b.expect("ready a", "promote 1800000000 planned")
	b.crashed("a")
	b.returns("a")
	b.handsOffAfter(failback, "a")
}

// An operator says for how long the giver does not want the role back.
func TestTheRoleStaysForAsLongAsTheOperatorSaid(t *testing.T) {
	b := relieving(t, 10*time.Minute)
	b.handsOffAfter(10*time.Minute, "a")
}

// The handoff failed, or an operator gave the role back.
func TestANodeThatIsActiveAgainIsNotHeldOff(t *testing.T) {
	b := successor(t)
	b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10, Keep: time.Hour}})
	if held := b.PeerInfo("a").HeldOff; held != time.Hour {
		t.Errorf("before, a is held off for %s", held)
	}
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	if held := b.PeerInfo("a").HeldOff; held != 0 {
		t.Errorf("the active node is held off for %s", held)
	}
	b.wants = nil
	b.crashed("a")
	b.expectRole(Active)
	b.wants = nil
	b.returns("a")
	b.handsOffAfter(2*failback, "a")
}

// What the operator said passes on with the role.
func TestTheNextActiveNodeKnowsWhatTheOperatorSaid(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.hears("b", Heartbeat{Role: Active, Generation: 7})
	c.expect("redirect b 7", "join b 7")
	c.hears("b", Heartbeat{Role: Active, Generation: 7, HeldOff: map[string]time.Duration{"a": time.Minute}})
	c.gets("b", Message{Offer: &Offer{ID: 3, Generation: 7}})
	c.at.Copy.Generation = 7
	c.take(c.Progress(c.at))
	c.gets("b", Message{TakeOver: 3})
	c.expect("ready b", "promote 1800000000 planned")
	c.crashed("b")
	c.returns("a")
	if held := c.told["a"].HeldOff; held["a"] != time.Minute || len(held) != 1 {
		t.Errorf("others are told %v", held)
	}
	c.handsOffAfter(time.Minute, "a")
}

// Who was relieved gets the role if there is nobody else.
func TestTheSuccessorIsOneThatWasNotRelieved(t *testing.T) {
	b := successor(t)
	b.take(b.Configure(b.at, b.config("b", "a", "b", "c")))
	b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10, Keep: time.Minute}})
	b.gets("a", Message{TakeOver: 3})
	b.expect("ready a", "promote 1800000000 planned")
	b.returns("a")
	if to := b.Successor(); to != "a" {
		t.Errorf("with a alone it is %q", to)
	}
	b.returns("c")
	if to := b.Successor(); to != "c" {
		t.Errorf("with a and c it is %q", to)
	}
}

// A handoff that failed is tried again, and not at once.
func TestAFailedFailbackIsTriedAgain(t *testing.T) {
	b := deputy(t, 1)
	b.returns("a")
	b.handsOffAfter(2*failback, "a")
	b.after(timeout, "a")
	b.expect("thaw")
	b.handsOffAfter(timeout, "a")
}

func TestTheRoleIsNotPressedOnALowerPriority(t *testing.T) {
	a := active(t)
	a.after(time.Minute, "b")
	a.expect()
}

// relieving returns the second of two nodes after an operator's handoff to it. The first one is
// in sync, and held off for this time.
func relieving(t *testing.T, keep time.Duration) *node {
	b := successor(t)
	b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10, Keep: keep}})
	b.gets("a", Message{TakeOver: 3})
	b.expect("ready a", "promote 1800000000 planned")
	b.hears("a", Heartbeat{Generation: b.Generation(), Active: "b"})
	b.take(b.Synced(b.at, "a", true))
	return b
}

func TestANodeIsPreferredAgainWhenItsHoldOffEnds(t *testing.T) {
	b := relieving(t, timeout)
	b.take(b.Configure(b.at, b.config("b", "a", "b", "c")))
	b.returns("c")
	b.after(timeout, "a", "c")
	b.gets("c", Message{Ask: 1})
	if to, held := b.Successor(), b.told["c"].HeldOff; to != "a" || len(held) > 0 {
		t.Errorf("the successor is %q and %v are held off, want a and none", to, held)
	}
}

func TestAHeldOffSuccessorIsPreferredToAnUnreachableOne(t *testing.T) {
	b := relieving(t, time.Minute)
	b.take(b.Configure(b.at, b.config("b", "c", "b", "a")))
	b.returns("c")
	b.hears("c", Heartbeat{Generation: clock, Active: "b", Unreachable: true})
	if to := b.Successor(); to != "a" {
		t.Errorf("the successor is %q, want a", to)
	}
}

func TestASecondOfferReplacesTheHoldOffOfTheFirst(t *testing.T) {
	b := successor(t)
	for i, keep := range []time.Duration{time.Hour, time.Minute, 0} {
		b.gets("a", Message{Offer: &Offer{ID: uint64(i + 1), Generation: 7, Keep: keep}})
		b.expect("ready a")
		if held := b.PeerInfo("a").HeldOff; held != keep || b.Offered() {
			t.Errorf("a is held off for %s, want %s; b waits for entries: %t", held, keep, b.Offered())
		}
	}
}

func TestACrashAfterALongTimeCountsAsTheFirst(t *testing.T) {
	b := deputy(t, 3)
	b.after(crashMemory)
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: b.Generation() + 2})
	b.crashed("a")
	b.wants = nil
	b.returns("a")
	b.handsOffAfter(2*failback, "a")
}

func TestALongerFailbackDelayEndsWhenTheCrashesAreForgotten(t *testing.T) {
	b := deputy(t, 3)
	b.after(crashMemory - 2*failback)
	b.returns("a")
	b.handsOffAfter(2*failback, "a")
}
