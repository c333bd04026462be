package role

import (
	"testing"
	"time"
)

// active returns the first of two nodes, which is active and has the other in sync.
func active(t *testing.T) *node {
	a := started(t, "a", "a", "b")
	a.linked("b")
	a.heartbeatFrom("b", Heartbeat{})
	a.expect("ask b")
	a.answerFrom("b", Heartbeat{})
	a.expect("promote 1800000000")
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a"})
	a.step(SyncChanged{Peer: "b", InSync: true})
	a.expect()
	return a
}

// After a pause the node must not announce that it is active.
func TestAnyEventDetectsPause(t *testing.T) {
	for name, input := range map[string]func(a *node){
		"tick":      func(a *node) { a.tick() },
		"heartbeat": func(a *node) { a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a"}) },
		"link":      func(a *node) { a.step(LinkDown{Peer: "b"}); a.linked("b") },
		"question":  func(a *node) { a.receive("b", Message{Ask: 9}) },
		"synced":    func(a *node) { a.step(SyncChanged{Peer: "b", InSync: false}) },
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.pause(timeout/2 + time.Millisecond)
			input(a)
			a.expectRole(Verifying)
			if got := a.sent["b"].Role; got != Verifying {
				t.Errorf("announced role = %s, want %s", got, Verifying)
			}
		})
	}
}

// A step of either clock is a pause if it exceeds half the failure timeout.
func TestEitherClockDetectsPause(t *testing.T) {
	const limit = timeout / 2
	for name, c := range map[string]struct {
		mono, wall time.Duration
		want       Role
	}{
		"nothing":               {0, 0, Active},
		"a short pause":         {limit, limit, Active},
		"a long pause":          {limit + 1, limit + 1, Verifying},
		"a suspended machine":   {0, time.Hour, Verifying},
		"a wall clock set back": {heartbeat, -time.Hour, Verifying},
		"a short step back":     {heartbeat, -limit, Active},
		"a short step forward":  {heartbeat, limit, Active},
	} {
		a := active(t)
		a.at.Now = a.at.Now.Add(c.mono)
		a.at.Wall = a.at.Wall.Add(c.wall)
		a.tick()
		if a.Role() != c.want {
			t.Errorf("%s: got %s, want %s", name, a.Role(), c.want)
		}
	}
}

// verifying returns the first of two nodes after a pause.
func verifying(t *testing.T) *node {
	a := active(t)
	a.pause(time.Minute)
	a.tick()
	a.expect("freeze", "ask b")
	return a
}

func TestAfterAPause(t *testing.T) {
	t.Run("the node stays active if it has no rival", func(t *testing.T) {
		a := verifying(t)
		a.answerFrom("b", Heartbeat{Generation: clock, Active: "a"})
		a.expect()
		a.run(heartbeat, "b")
		a.expect("thaw paused")
		a.expectRole(Active)
	})
	t.Run("it steps down for a rival", func(t *testing.T) {
		a := verifying(t)
		a.answerFrom("b", Heartbeat{Role: Active, Generation: clock + 2})
		a.expect("demote rival", "buffer", "redirect b 1800000002", "join b 1800000002")
		a.expectRole(Standby)
	})
	t.Run("it waits until a silent peer is dead", func(t *testing.T) {
		a := verifying(t)
		a.run(timeout - time.Millisecond)
		a.expect()
		a.run(time.Millisecond)
		a.expect("close b", "thaw paused")
	})
	t.Run("it asks again on a new link", func(t *testing.T) {
		a := verifying(t)
		a.step(LinkDown{Peer: "b"})
		a.linked("b")
		a.expect("ask b")
		a.run(heartbeat, "b")
		a.expect()
	})
	t.Run("a handoff is abandoned", func(t *testing.T) {
		a := handingOff(t)
		id := a.handoffID()
		a.pause(timeout)
		a.receive("b", Message{Ready: id})
		a.expect("ask b")
		a.expectRole(Verifying)
		a.answerFrom("b", Heartbeat{Generation: clock, Active: "a"})
		a.run(heartbeat, "b")
		a.expect("thaw paused")
	})
	t.Run("a single node resumes at once", func(t *testing.T) {
		a := newNode(t, "a", "a")
		a.step(Started{})
		a.outputs = nil
		a.pause(time.Minute)
		a.tick()
		a.expect("freeze", "thaw paused")
	})
	t.Run("a standby gives the active node a new timeout", func(t *testing.T) {
		b := standby(t)
		b.pause(time.Minute)
		b.tick()
		b.run(timeout - time.Millisecond)
		b.expect()
		b.run(time.Millisecond)
		b.expect("close a", "buffer", "promote 1800000061")
	})
}

// Nodes fall into step, so a message can arrive whenever a heartbeat is due. That must not postpone
// the tick.
func TestBusyNodeDoesNotAppearPaused(t *testing.T) {
	a := active(t)
	for range 100 {
		next := a.at.Now.Add(heartbeat)
		for a.Due() < next {
			a.pause(a.Due().Since(a.at.Now))
			a.tick()
		}
		a.pause(next.Since(a.at.Now))
		a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a"})
		a.expectRole(Active)
	}
	a.expect()
}

// A peer can become active during the second pause, so its earlier answer is stale.
func TestSecondPauseRestartsVerification(t *testing.T) {
	pausedTwice := func() *node {
		a := verifying(t)
		a.answerFrom("b", Heartbeat{Generation: clock, Active: "a"})
		a.pause(time.Minute)
		a.tick()
		a.run(2*heartbeat, "b")
		a.expect("ask b")
		return a
	}
	a := pausedTwice()
	a.answerFrom("b", Heartbeat{Role: Active, Generation: clock + 70})
	a.expect("demote rival", "buffer", "redirect b 1800000070", "join b 1800000070")

	a = pausedTwice()
	a.answerFrom("b", Heartbeat{Generation: clock, Active: "a"})
	a.expect("thaw paused")
}

func TestPausedCandidateAsksAgain(t *testing.T) {
	a := candidate(t)
	for range 2 {
		a.answerFrom("b", copyAt(5, 10))
		a.pause(time.Minute)
		a.answerFrom("c", copyAt(5, 10))
		a.expect("ask b", "ask c")
	}
}
