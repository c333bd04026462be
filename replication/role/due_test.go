package role

import (
	"testing"
	"time"
)

// wakesAfter ticks only when a tick is due. It checks that a tick falls exactly at d, and that no
// needless tick follows right after it.
func (n *node) wakesAfter(d time.Duration, alive ...string) {
	n.t.Helper()
	n.nextHeartbeat = n.at.Now.Add(7 * time.Millisecond) // No heartbeat falls on the deadline.
	end := n.at.Now.Add(d)
	for n.at.Now < end {
		n.run(n.Due().Since(n.at.Now), alive...)
	}
	if n.at.Now != end {
		n.t.Fatalf("the machine wakes %s after its deadline", n.at.Now.Since(end))
	}
	if next := n.Due().Since(end); next <= time.Millisecond {
		n.t.Fatalf("the machine wakes again %s after its deadline", next)
	}
}

func TestDueIncludesPeerDeadlines(t *testing.T) {
	t.Run("silent", func(t *testing.T) {
		a := active(t)
		a.wakesAfter(timeout)
		a.expect("close b")
	})
	t.Run("refused at the start", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.crashed("b")
		a.wakesAfter(2 * heartbeat)
		a.expectRole(Active)
	})
	t.Run("silent since it rejected the node", func(t *testing.T) {
		a := started(t, "a", "a", "b")
		a.step(DialFailed{Peer: "b", Rejected: true})
		a.wakesAfter(timeout + 2*heartbeat)
		a.expectRole(Active)
	})
	t.Run("in sync for the failback delay", func(t *testing.T) {
		b := failedOver(t, 1)
		b.rejoin("a")
		b.wakesAfter(2*failback, "a")
		b.expectRole(HandingOff)
	})
	t.Run("held off by an operator", func(t *testing.T) {
		b := tookOver(t, 2*failback)
		b.wakesAfter(2*failback, "a")
		b.expectRole(HandingOff)
	})
}

func TestDueIncludesRoleDeadlines(t *testing.T) {
	t.Run("candidate", func(t *testing.T) {
		a := candidate(t)
		a.wakesAfter(timeout, "b", "c")
		a.expectRole(Active)
	})
	t.Run("verifying", func(t *testing.T) {
		a := verifying(t)
		a.answerFrom("b", Heartbeat{Generation: clock, Active: "a"})
		a.wakesAfter(heartbeat, "b")
		a.expectRole(Active)
	})
	t.Run("handing off, then active", func(t *testing.T) {
		a := handingOff(t)
		a.wakesAfter(timeout, "b")
		a.expect("thaw")
		a.wakesAfter(timeout, "b")
		a.expect()
	})
	t.Run("fenced, counted from the takeover", func(t *testing.T) {
		a := handingOff(t)
		a.run(timeout/4, "b")
		a.receive("b", Message{Ready: a.handoffID()})
		a.wakesAfter(timeout, "b")
		a.expectRole(Candidate)
	})
}

func TestClockGoingBackIsIgnored(t *testing.T) {
	a := active(t)
	latest := a.at.Now
	a.at.Now -= 5
	if a.tick(); a.PeerInfo("a").Heard != latest {
		t.Errorf("the machine is at %d, want %d", a.PeerInfo("a").Heard, latest)
	}
}
