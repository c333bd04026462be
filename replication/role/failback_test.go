package role

import (
	"testing"
	"time"
)

// failedOver returns the second of two nodes, active after the first has crashed this many times.
func failedOver(t *testing.T, crashes int) *node {
	b := started(t, "b", "a", "b")
	for i := range crashes {
		b.linked("a")
		b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: clock + 10*uint64(i)})
		b.outputs = nil
		b.crashed("a")
		b.expectRole(Active)
		b.outputs = nil
	}
	return b
}

// rejoin links a peer and brings it in sync.
func (n *node) rejoin(addr string) {
	n.linked(addr)
	n.heartbeatFrom(addr, Heartbeat{Generation: n.Generation(), Active: n.cfg.Self})
	n.step(SyncChanged{Peer: addr, InSync: true})
	n.expect()
}

// handsOffAfter checks that a handoff to the peer begins after exactly d.
func (n *node) handsOffAfter(d time.Duration, to string) {
	n.t.Helper()
	n.run(d-time.Millisecond, to)
	n.expect()
	n.run(time.Millisecond, to)
	n.expect("freeze", "offer "+to)
}

func TestFailbackDelayDoublesWithEveryCrash(t *testing.T) {
	for crashes, want := range map[int]time.Duration{
		1: 2 * failback, 2: 4 * failback, 3: 8 * failback, 9: maxFailbackDelay,
	} {
		b := failedOver(t, crashes)
		b.rejoin("a")
		b.handsOffAfter(want, "a")
	}
}

func TestOldCrashesAreForgotten(t *testing.T) {
	b := failedOver(t, 3)
	b.run(crashMemory)
	b.rejoin("a")
	b.handsOffAfter(failback, "a")
}

func TestFailbackDelayRestartsWithEachSync(t *testing.T) {
	b := failedOver(t, 1)
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Generation: b.Generation(), Active: "b"})
	b.run(time.Minute, "a")
	b.expect()
	b.step(SyncChanged{Peer: "a", InSync: true})
	b.run(failback, "a")
	b.step(SyncChanged{Peer: "a", InSync: false})
	b.step(SyncChanged{Peer: "a", InSync: true})
	b.handsOffAfter(2*failback, "a")
}

func TestPlannedStopKeepsFailbackDelay(t *testing.T) {
	b := standby(t)
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7, Stopping: true})
	b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
	b.receive("a", Message{TakeOver: 3})
	b.expect("ready a", "promote 1800000000 planned")
	b.crashed("a")
	b.rejoin("a")
	b.handsOffAfter(failback, "a")
}

func TestHoldOffDelaysFailback(t *testing.T) {
	b := tookOver(t, 10*time.Minute)
	b.handsOffAfter(10*time.Minute, "a")
}

// The handoff failed, or an operator gave the role back.
func TestBecomingActiveEndsHoldOff(t *testing.T) {
	b := standby(t)
	b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10, Keep: time.Hour}})
	if held := b.PeerInfo("a").HeldOff; held != time.Hour {
		t.Errorf("hold-off after the offer = %s, want 1h", held)
	}
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	if held := b.PeerInfo("a").HeldOff; held != 0 {
		t.Errorf("hold-off of the active node = %s, want 0", held)
	}
	b.outputs = nil
	b.crashed("a")
	b.expectRole(Active)
	b.outputs = nil
	b.rejoin("a")
	b.handsOffAfter(2*failback, "a")
}

func TestHoldOffSurvivesHandoff(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.heartbeatFrom("b", Heartbeat{Role: Active, Generation: 7})
	c.expect("redirect b 7", "join b 7")
	c.heartbeatFrom("b", Heartbeat{Role: Active, Generation: 7, HeldOff: map[string]time.Duration{"a": time.Minute}})
	c.receive("b", Message{Offer: &Offer{ID: 3, Generation: 7}})
	c.at.Copy.Generation = 7
	c.step(CopyAdvanced{})
	c.receive("b", Message{TakeOver: 3})
	c.expect("ready b", "promote 1800000000 planned")
	c.crashed("b")
	c.rejoin("a")
	if held := c.sent["a"].HeldOff; held["a"] != time.Minute || len(held) != 1 {
		t.Errorf("announced hold-offs = %v, want one minute for a", held)
	}
	c.handsOffAfter(time.Minute, "a")
}

func TestHeldOffSuccessorIsLastResort(t *testing.T) {
	b := standby(t)
	b.step(Reconfigured{Config: b.config("b", "a", "b", "c")})
	b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10, Keep: time.Minute}})
	b.receive("a", Message{TakeOver: 3})
	b.expect("ready a", "promote 1800000000 planned")
	b.rejoin("a")
	if to := b.Successor(); to != "a" {
		t.Errorf("successor = %q, want a", to)
	}
	b.rejoin("c")
	if to := b.Successor(); to != "c" {
		t.Errorf("successor = %q, want c", to)
	}
}

func TestFailedFailbackIsRetriedAfterTimeout(t *testing.T) {
	b := failedOver(t, 1)
	b.rejoin("a")
	b.handsOffAfter(2*failback, "a")
	b.run(timeout, "a")
	b.expect("thaw")
	b.handsOffAfter(timeout, "a")
}

func TestRoleThatComesStraightBackIsNotHandedOffAgainAtOnce(t *testing.T) {
	b := failedOver(t, 1)
	b.rejoin("a")
	b.handsOffAfter(2*failback, "a")
	b.cfg.FailbackDelay = 0
	b.receive("a", Message{Ready: b.handoffID()})
	b.crashed("a")
	b.expectRole(Active)
	b.outputs = nil
	b.rejoin("a")
	b.run(2*heartbeat, "a")
	b.expect("freeze", "offer a")
}

func TestNoFailbackToLowerPriority(t *testing.T) {
	a := active(t)
	a.run(time.Minute, "b")
	a.expect()
}

// tookOver returns the second of two nodes after an operator's handoff to it. The first is in sync
// and held off for keep.
func tookOver(t *testing.T, keep time.Duration) *node {
	b := standby(t)
	b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10, Keep: keep}})
	b.receive("a", Message{TakeOver: 3})
	b.expect("ready a", "promote 1800000000 planned")
	b.heartbeatFrom("a", Heartbeat{Generation: b.Generation(), Active: "b"})
	b.step(SyncChanged{Peer: "a", InSync: true})
	return b
}

func TestNodeIsPreferredAgainAfterHoldOff(t *testing.T) {
	b := tookOver(t, timeout)
	b.step(Reconfigured{Config: b.config("b", "a", "b", "c")})
	b.rejoin("c")
	b.run(timeout, "a", "c")
	b.receive("c", Message{Ask: 1})
	if to, held := b.Successor(), b.sent["c"].HeldOff; to != "a" || len(held) > 0 {
		t.Errorf("the successor is %q and %v are held off, want a and none", to, held)
	}
}

func TestHeldOffSuccessorBeatsUnreachableOne(t *testing.T) {
	b := tookOver(t, time.Minute)
	b.step(Reconfigured{Config: b.config("b", "c", "b", "a")})
	b.rejoin("c")
	b.heartbeatFrom("c", Heartbeat{Generation: clock, Active: "b", Unreachable: true})
	if to := b.Successor(); to != "a" {
		t.Errorf("the successor is %q, want a", to)
	}
}

func TestSecondOfferReplacesHoldOff(t *testing.T) {
	b := standby(t)
	for i, keep := range []time.Duration{time.Hour, time.Minute, 0} {
		b.receive("a", Message{Offer: &Offer{ID: uint64(i + 1), Generation: 7, Keep: keep}})
		b.expect("ready a")
		if held := b.PeerInfo("a").HeldOff; held != keep || b.Offered() {
			t.Errorf("a is held off for %s, want %s; b waits for entries: %t", held, keep, b.Offered())
		}
	}
}

func TestCrashCountRestartsAfterQuietPeriod(t *testing.T) {
	b := failedOver(t, 3)
	b.run(crashMemory)
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: b.Generation() + 2})
	b.crashed("a")
	b.outputs = nil
	b.rejoin("a")
	b.handsOffAfter(2*failback, "a")
}

func TestFailbackDelayShrinksWhenCrashesExpire(t *testing.T) {
	b := failedOver(t, 3)
	b.run(crashMemory - 2*failback)
	b.rejoin("a")
	b.handsOffAfter(2*failback, "a")
}
