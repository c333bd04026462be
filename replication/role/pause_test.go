package role

import (
	"testing"
	"time"
)

// active returns the first of two nodes, which is active and has the other in sync.
func active(t *testing.T) *node {
	a := started(t, "a", "a", "b")
	a.linked("b")
	a.hears("b", Heartbeat{})
	a.expect("ask b")
	a.answers("b", Heartbeat{})
	a.expect("promote 1800000000")
	a.hears("b", Heartbeat{Generation: clock, Active: "a"})
	a.take(a.Synced(a.at, "b", true))
	a.expect()
	return a
}

// After a pause nobody is told that this node is active, whatever comes first.
func TestAPauseIsNoticedWhateverComesFirst(t *testing.T) {
	for name, input := range map[string]func(a *node){
		"tick":      func(a *node) { a.tick() },
		"heartbeat": func(a *node) { a.hears("b", Heartbeat{Generation: clock, Active: "a"}) },
		"link":      func(a *node) { a.take(a.Unlinked(a.at, "b")); a.linked("b") },
		"question":  func(a *node) { a.gets("b", Message{Ask: 9}) },
		"synced":    func(a *node) { a.take(a.Synced(a.at, "b", false)) },
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.pass(timeout/2 + time.Millisecond)
			input(a)
			a.expectRole(Verifying)
			if told := a.told["b"]; told.Role != Verifying {
				t.Errorf("b is told that a is %s", told.Role)
			}
		})
	}
}

// A step of the wall clock, or of the monotonic one, is taken for a pause if it is
// longer than half of the failure timeout.
func TestAPauseIsNoticedByEitherClock(t *testing.T) {
	const limit = timeout / 2
	for name, c := range map[string]struct {
		mono, wall time.Duration
		want       Role
	}{
		"nothing":                {0, 0, Active},
		"a short pause":          {limit, limit, Active},
		"a long pause":           {limit + 1, limit + 1, Verifying},
		"a suspended machine":    {0, time.Hour, Verifying},
		"a wall clock set back":  {heartbeat, -time.Hour, Verifying},
		"a short step back":      {heartbeat, -limit, Active},
		"a wall clock set right": {heartbeat, limit, Active},
	} {
		a := active(t)
		a.at.Now = a.at.Now.Add(c.mono)
		a.at.Wall = a.at.Wall.Add(c.wall)
		a.tick()
		if a.Role() != c.want {
			t.Errorf("%s: %s, want %s", name, a.Role(), c.want)
		}
	}
}

// woken returns the first of two nodes after a pause.
func woken(t *testing.T) *node {
	a := active(t)
	a.pass(time.Minute)
	a.tick()
	a.expect("freeze", "ask b")
	return a
}

func TestAfterAPause(t *testing.T) {
	t.Run("the node goes on if nobody else is active", func(t *testing.T) {
		a := woken(t)
		a.answers("b", Heartbeat{Generation: clock, Active: "a"})
		a.expect()
		a.after(heartbeat, "b")
		a.expect("thaw paused")
		a.expectRole(Active)
	})
	t.Run("it steps down if another one is", func(t *testing.T) {
		a := woken(t)
		a.answers("b", Heartbeat{Role: Active, Generation: clock + 2})
		a.expect("demote rival", "park", "redirect b 1800000002", "join b 1800000002")
		a.expectRole(Standby)
	})
	t.Run("it waits for a peer until that is dead", func(t *testing.T) {
		a := woken(t)
		a.after(timeout - time.Millisecond)
		a.expect()
		a.after(time.Millisecond)
		a.expect("close b", "thaw paused")
	})
	t.Run("it asks anew on a new link", func(t *testing.T) {
		a := woken(t)
		a.take(a.Unlinked(a.at, "b"))
		a.linked("b")
		a.expect("ask b")
		a.after(heartbeat, "b")
		a.expect()
	})
	t.Run("a handoff under way is over", func(t *testing.T) {
		a := handing(t)
		id := a.offered()
		a.pass(timeout)
		a.gets("b", Message{Ready: id})
		a.expect("ask b")
		a.expectRole(Verifying)
		a.answers("b", Heartbeat{Generation: clock, Active: "a"})
		a.after(heartbeat, "b")
		a.expect("thaw paused")
	})
	t.Run("a node alone goes on at once", func(t *testing.T) {
		a := newNode(t, "a", "a")
		a.take(a.Start(a.at, 0))
		a.wants = nil
		a.pass(time.Minute)
		a.tick()
		a.expect("freeze", "thaw paused")
	})
	t.Run("a standby gives the active node time to be heard", func(t *testing.T) {
		b := successor(t)
		b.pass(time.Minute)
		b.tick()
		b.after(timeout - time.Millisecond)
		b.expect()
		b.after(time.Millisecond)
		b.expect("close a", "park", "promote 1800000061")
	})
}

// What comes at the moment of a heartbeat does not put off looking at the clock,
// however often it happens: nodes that hear each other fall into step.
func TestANodeThatIsHeardInStepIsNotTakenForPaused(t *testing.T) {
	a := active(t)
	for range 100 {
		next := a.at.Now.Add(heartbeat)
		for a.Due() < next {
			a.pass(a.Due().Since(a.at.Now))
			a.tick()
		}
		a.pass(next.Since(a.at.Now))
		a.hears("b", Heartbeat{Generation: clock, Active: "a"})
		a.expectRole(Active)
	}
	a.expect()
}

// A peer can become active during the second pause, so its earlier answer is stale.
func TestASecondPauseDuringTheCheckStartsANewCheck(t *testing.T) {
	pausedTwice := func() *node {
		a := woken(t)
		a.answers("b", Heartbeat{Generation: clock, Active: "a"})
		a.pass(time.Minute)
		a.tick()
		a.after(2*heartbeat, "b")
		a.expect("ask b")
		return a
	}
	a := pausedTwice()
	a.answers("b", Heartbeat{Role: Active, Generation: clock + 70})
	a.expect("demote rival", "park", "redirect b 1800000070", "join b 1800000070")

	a = pausedTwice()
	a.answers("b", Heartbeat{Generation: clock, Active: "a"})
	a.expect("thaw paused")
}

func TestAPausedCandidateAsksAllPeersAgain(t *testing.T) {
	a := candidate(t)
	for range 2 {
		a.answers("b", at(5, 10))
		a.pass(time.Minute)
		a.answers("c", at(5, 10))
		a.expect("ask b", "ask c")
	}
}
