package role

import (
	"testing"
	"time"
)

// stopLimit is how long each handoff of a stopping node may take. It differs from every
// configured time.
const stopLimit = 350 * time.Millisecond

// givesUpAfter checks that the current handoff fails after exactly d.
func (n *node) givesUpAfter(d time.Duration, to string) {
	n.t.Helper()
	n.run(d-time.Millisecond, to)
	n.expect()
	n.run(time.Millisecond, to)
	n.expect("thaw")
}

// stopping returns the first of two nodes, which stops and has offered its role.
func stopping(t *testing.T) *node {
	a := active(t)
	a.step(StopRequested{Within: stopLimit})
	a.expect("freeze", "offer b")
	return a
}

func TestStoppingNodeGivesEachHandoffFullTime(t *testing.T) {
	t.Run("after failed handoffs", func(t *testing.T) {
		a := stopping(t)
		for range 3 {
			a.givesUpAfter(stopLimit, "b")
			a.handsOffAfter(heartbeat, "b")
		}
	})
	t.Run("after a handoff that began before the stop", func(t *testing.T) {
		a := handingOff(t)
		a.step(StopRequested{Within: stopLimit})
		a.givesUpAfter(timeout, "b")
		a.handsOffAfter(heartbeat, "b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after an operator's handoff", func(t *testing.T) {
		a := stopping(t)
		a.givesUpAfter(stopLimit, "b")
		a.step(&HandoffRequested{To: "b"})
		a.expect("freeze", "offer b")
		a.givesUpAfter(timeout, "b")
		a.handsOffAfter(heartbeat, "b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after a pause", func(t *testing.T) {
		a := stopping(t)
		a.pause(timeout)
		a.tick()
		a.answerFrom("b", Heartbeat{Generation: clock, Active: "a"})
		a.run(heartbeat, "b")
		a.expect("ask b", "thaw paused", "freeze", "offer b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after a new generation", func(t *testing.T) {
		a := stopping(t)
		a.heartbeatFrom("b", Heartbeat{Generation: clock + 5})
		a.step(SyncChanged{Peer: "b", InSync: true})
		a.expect("bump 1800000007", "freeze", "offer b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after it took over during its stop", func(t *testing.T) {
		b := standby(t)
		b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.step(StopRequested{Within: stopLimit})
		b.receive("a", Message{TakeOver: 3})
		b.heartbeatFrom("a", Heartbeat{Generation: clock, Active: "b"})
		b.step(SyncChanged{Peer: "a", InSync: true})
		b.expect("ready a", "promote 1800000000 planned", "freeze", "offer a")
		b.givesUpAfter(stopLimit, "a")
	})
}

func TestOnlyStoppingNodeHasFinalHeartbeat(t *testing.T) {
	if h := active(t).FinalHeartbeat(); h != nil {
		t.Errorf("running node: got %+v, want nil", h)
	}
	if h := stopping(t).FinalHeartbeat(); h == nil || !h.Stopping || h.Candidate {
		t.Errorf("stopping node: got %+v, want Stopping and not Candidate", h)
	}
}

func TestStopShortensWaitAfterFailedHandoff(t *testing.T) {
	a := handingOff(t)
	a.givesUpAfter(timeout, "b")
	a.step(StopRequested{Within: stopLimit})
	a.handsOffAfter(heartbeat, "b")
}
