package role

import (
	"testing"
	"time"
)

// What a peer said before it died says nothing about its next life.
func TestThePastOfAPeerThatReturnsDoesNotCount(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	b.expect("redirect a 7", "join a 7")
	b.crashed("a")
	b.expect("park", "promote 1800000000")
	b.linked("a")
	b.expectRole(Active)
	b.hears("a", Heartbeat{Role: Starting})
	b.expectRole(Active)
	b.expect()
}

// Who follows a node that it does not hear goes on without a break when there is a
// link with it.
func TestALinkWithTheActiveNodeChangesNothing(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.hears("a", Heartbeat{Role: Active, Generation: 7})
	c.hears("b", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a"}})
	c.expect("redirect a 7", "join a 7")
	c.after(timeout, "b")
	c.expect("close a")
	c.linked("a")
	c.expect("join a 7")
	c.hears("a", Heartbeat{Role: Active, Generation: 7})
	c.expect()
}

// While options are changed one node after the other, nobody is taken for dead.
func TestANodeIsHeardOftenEnoughForAPeerThatWaitsForLess(t *testing.T) {
	a := active(t)
	a.hears("b", Heartbeat{Generation: clock, Active: "a", Timeout: heartbeat})
	a.after(heartbeat, "b")
	for range 10 {
		a.told = map[string]*Heartbeat{}
		a.after(heartbeat/2, "b")
		if a.told["b"] == nil {
			t.Fatalf("b hears nothing for %s", heartbeat/2)
		}
	}
}

func TestANodeAnnouncesOnlyAnUnusuallyShortTimeout(t *testing.T) {
	for configured, want := range map[time.Duration]time.Duration{timeout: timeout, usualTimeout: 0, time.Minute: 0} {
		a := started(t, "a", "a", "b")
		a.reloadTimeout(configured)
		if a.linked("b"); a.told["b"].Timeout != want {
			t.Errorf("with the timeout %s it announces %s, want %s", configured, a.told["b"].Timeout, want)
		}
	}
}

func TestEveryQuestionIsAnswered(t *testing.T) {
	a := active(t)
	for _, question := range []uint64{4, 5} {
		if a.gets("b", Message{Ask: question}); a.told["b"].Answers != question {
			t.Errorf("the answer to question %d is %+v", question, a.told["b"])
		}
	}
}

func TestInputsAboutAStrangerAreIgnored(t *testing.T) {
	a := active(t)
	a.events = nil
	a.linked("x")
	a.Heard(a.at.Now, "x")
	a.hears("x", Heartbeat{Role: Active, Generation: clock + 2})
	a.take(a.Synced(a.at, "x", true))
	a.crashed("x")
	a.take(a.Disowned(a.at, "x"))
	a.expect()
	a.expectEvents()
}

func TestMessagesOfAnEndedLinkAreNoSignOfLife(t *testing.T) {
	b := successor(t)
	b.take(b.Unlinked(b.at, "a"))
	b.after(timeout/2, "a")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	b.after(timeout/2, "a")
	b.expect("park", "promote 1800000001")
}

// A link that breaks is no proof that the peer's process has ended.
func TestDialsThatFailedBeforeOrDuringALinkDoNotCountAfterIt(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.crashed("a")
	b.linked("a")
	b.hears("a", Heartbeat{Role: Active, Generation: 7})
	b.take(b.DialFailed(b.at, "a", true, false))
	b.take(b.Unlinked(b.at, "a"))
	b.expect("redirect a 7", "join a 7")
}

func TestEachOfSeveralSilentPeersIsDeclaredDead(t *testing.T) {
	a := activeAlone(t, "a", "a", "b", "c", "d")
	for range 2 {
		for _, addr := range []string{"b", "c", "d"} {
			a.returns(addr)
		}
		a.after(timeout, "b")
		a.expect("close c", "close d")
	}
}

// The clock of a real node starts near zero, and zero also stands for "never".
func TestNoPeerCountsAsRejectingWhenTheClockStartsAtZero(t *testing.T) {
	a := newNode(t, "a", "a", "b")
	a.at.Now = 0
	a.take(a.Start(a.at, 0))
	a.crashed("b")
	a.after(3 * heartbeat)
	a.expectRole(Active)
}

// reloadTimeout changes the failure timeout alone.
func (n *node) reloadTimeout(d time.Duration) {
	cfg := n.cfg
	cfg.FailureTimeout = d
	n.take(n.Configure(n.at, cfg))
}

// The peer sent its heartbeats for the old timeout, so it needs time to speed up.
func TestAShorterTimeoutCountsFromTheReload(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct{ silence, reloaded, left time.Duration }{
		"a shorter timeout":               {500 * ms, 300 * ms, 300 * ms},
		"the old timeout ends first":      {900 * ms, 300 * ms, 100 * ms},
		"the same timeout":                {500 * ms, timeout, 500 * ms},
		"a longer timeout counts at once": {500 * ms, 2 * timeout, 1500 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.after(c.silence)
			a.reloadTimeout(c.reloaded)
			a.after(c.left - ms)
			a.expect()
			a.after(ms)
			a.expect("close b")
		})
	}
}

func TestAShorterTimeoutIsAnnouncedAndAnsweredAtOnce(t *testing.T) {
	b := successor(t)
	if b.reloadTimeout(heartbeat); b.told["a"].Timeout != heartbeat {
		t.Errorf("b announces the timeout %s, want %s", b.told["a"].Timeout, heartbeat)
	}
	a := active(t)
	clear(a.told)
	if a.hears("b", Heartbeat{Generation: clock, Active: "a", Timeout: heartbeat}); a.told["b"] == nil {
		t.Error("a keeps its old pace until the next heartbeat")
	}
}

func TestThePaceOfHeartbeatsHasLimits(t *testing.T) {
	for announced, want := range map[time.Duration]time.Duration{0: time.Second, time.Nanosecond: 5 * time.Millisecond} {
		a := active(t)
		cfg := a.cfg
		cfg.Heartbeat, cfg.FailureTimeout = time.Minute, time.Hour
		a.take(a.Configure(a.at, cfg))
		a.hears("b", Heartbeat{Generation: clock, Active: "a", Timeout: announced})
		if next := a.Due().Since(a.at.Now); next != want {
			t.Errorf("for a peer that announces %s the next heartbeat is due in %s, want %s", announced, next, want)
		}
	}
}
