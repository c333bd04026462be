package role

import (
	"testing"
	"time"
)

// stopLimit is how long each handoff of a stopping node may take. It differs from every
// configured time.
const stopLimit = 350 * time.Millisecond

// givesUpAfter fails the test unless the handoff under way fails after exactly this time.
func (n *node) givesUpAfter(d time.Duration, to string) {
	n.t.Helper()
	n.after(d-time.Millisecond, to)
	n.expect()
	n.after(time.Millisecond, to)
	n.expect("thaw")
}

// stopping returns the first of two nodes, which stops and has offered its role.
func stopping(t *testing.T) *node {
	a := active(t)
	a.take(a.Stop(a.at, stopLimit))
	a.expect("freeze", "offer b")
	return a
}

func TestEveryHandoffOfAStoppingNodeGetsTheFullTime(t *testing.T) {
	t.Run("after failed handoffs", func(t *testing.T) {
		a := stopping(t)
		for range 3 {
			a.givesUpAfter(stopLimit, "b")
			a.handsOffAfter(heartbeat, "b")
		}
	})
	t.Run("after a handoff that began before the stop", func(t *testing.T) {
		a := handing(t)
		a.take(a.Stop(a.at, stopLimit))
		a.givesUpAfter(timeout, "b")
		a.handsOffAfter(heartbeat, "b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after an operator's handoff", func(t *testing.T) {
		a := stopping(t)
		a.givesUpAfter(stopLimit, "b")
		out, _ := a.Handoff(a.at, "b", 0)
		a.take(out)
		a.expect("freeze", "offer b")
		a.givesUpAfter(timeout, "b")
		a.handsOffAfter(heartbeat, "b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after a pause", func(t *testing.T) {
		a := stopping(t)
		a.pass(timeout)
		a.tick()
		a.answers("b", Heartbeat{Generation: clock, Active: "a"})
		a.after(heartbeat, "b")
		a.expect("ask b", "thaw paused", "freeze", "offer b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after a new generation", func(t *testing.T) {
		a := stopping(t)
		a.hears("b", Heartbeat{Generation: clock + 5})
		a.take(a.Synced(a.at, "b", true))
		a.expect("raise 1800000007", "freeze", "offer b")
		a.givesUpAfter(stopLimit, "b")
	})
	t.Run("after it took over during its stop", func(t *testing.T) {
		b := successor(t)
		b.gets("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.take(b.Stop(b.at, stopLimit))
		b.gets("a", Message{TakeOver: 3})
		b.hears("a", Heartbeat{Generation: clock, Active: "b"})
		b.take(b.Synced(b.at, "a", true))
		b.expect("ready a", "promote 1800000000 planned", "freeze", "offer a")
		b.givesUpAfter(stopLimit, "a")
	})
}

func TestOnlyAStoppingNodeHasAFarewell(t *testing.T) {
	if h := active(t).FinalHeartbeat(); h != nil {
		t.Errorf("a running node has the farewell %+v", h)
	}
	if h := stopping(t).FinalHeartbeat(); h == nil || !h.Stopping || h.Candidate {
		t.Errorf("a stopping node has the farewell %+v", h)
	}
}

func TestAStopShortensTheWaitAfterAFailedHandoff(t *testing.T) {
	a := handing(t)
	a.givesUpAfter(timeout, "b")
	a.take(a.Stop(a.at, stopLimit))
	a.handsOffAfter(heartbeat, "b")
}
