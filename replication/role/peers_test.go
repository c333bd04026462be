package role

import (
	"testing"
	"time"
)

func TestRestartedPeerLosesItsClaim(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	b.expect("redirect a 7", "join a 7")
	b.crashed("a")
	b.expect("buffer", "promote 1800000000")
	b.linked("a")
	b.expectRole(Active)
	b.heartbeatFrom("a", Heartbeat{Role: Starting})
	b.expectRole(Active)
	b.expect()
}

func TestRelinkToActiveNodeOnlyRejoins(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	c.heartbeatFrom("b", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a"}})
	c.expect("redirect a 7", "join a 7")
	c.run(timeout, "b")
	c.expect("close a")
	c.linked("a")
	c.expect("join a 7")
	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	c.expect()
}

// No node may be declared dead during a rolling reload.
func TestHeartbeatsAdaptToShorterPeerTimeout(t *testing.T) {
	a := active(t)
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Timeout: heartbeat})
	a.run(heartbeat, "b")
	for range 10 {
		a.sent = map[string]*Heartbeat{}
		a.run(heartbeat/2, "b")
		if a.sent["b"] == nil {
			t.Fatalf("no heartbeat was sent for %s", heartbeat/2)
		}
	}
}

func TestOnlyShortTimeoutIsAnnounced(t *testing.T) {
	for configured, want := range map[time.Duration]time.Duration{timeout: timeout, assumedTimeout: 0, time.Minute: 0} {
		a := started(t, "a", "a", "b")
		a.reloadTimeout(configured)
		if a.linked("b"); a.sent["b"].Timeout != want {
			t.Errorf("with the timeout %s it announces %s, want %s", configured, a.sent["b"].Timeout, want)
		}
	}
}

func TestEveryAskIsAnswered(t *testing.T) {
	a := active(t)
	for _, question := range []uint64{4, 5} {
		if a.receive("b", Message{Ask: question}); a.sent["b"].Answers != question {
			t.Errorf("the answer to question %d is %+v", question, a.sent["b"])
		}
	}
}

func TestEventsAboutUnknownNodeAreIgnored(t *testing.T) {
	a := active(t)
	a.events = nil
	a.linked("x")
	a.Heard(a.at.Now, "x")
	a.heartbeatFrom("x", Heartbeat{Role: Active, Generation: clock + 2})
	a.step(SyncChanged{Peer: "x", InSync: true})
	a.crashed("x")
	a.step(Delisted{Peer: "x"})
	a.expect()
	a.expectEvents()
}

func TestMessagesAfterLinkDownAreIgnored(t *testing.T) {
	b := standby(t)
	b.step(LinkDown{Peer: "a"})
	b.run(timeout/2, "a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	b.run(timeout/2, "a")
	b.expect("buffer", "promote 1800000001")
}

// A link that breaks is no proof that the peer's process has ended.
func TestLinkResetsFailedDials(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.crashed("a")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	b.step(DialFailed{Peer: "a", Refused: true})
	b.step(LinkDown{Peer: "a"})
	b.expect("redirect a 7", "join a 7")
}

func TestAllSilentPeersAreDeclaredDead(t *testing.T) {
	a := activeAlone(t, "a", "a", "b", "c", "d")
	for range 2 {
		for _, addr := range []string{"b", "c", "d"} {
			a.rejoin(addr)
		}
		a.run(timeout, "b")
		a.expect("close c", "close d")
	}
}

// The clock of a real node starts near zero, and zero also stands for "never".
func TestClockAtZeroIsNotARejection(t *testing.T) {
	a := newNode(t, "a", "a", "b")
	a.at.Now = 0
	a.step(Started{})
	a.crashed("b")
	a.run(3 * heartbeat)
	a.expectRole(Active)
}

// reloadTimeout changes the failure timeout alone.
func (n *node) reloadTimeout(d time.Duration) {
	cfg := n.cfg
	cfg.FailureTimeout = d
	n.step(Reconfigured{Config: cfg})
}

// The peer sent its heartbeats for the old timeout, so it needs time to speed up.
func TestShorterTimeoutStartsAtReload(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct{ silence, reloaded, left time.Duration }{
		"a shorter timeout":                {500 * ms, 300 * ms, 300 * ms},
		"the old timeout ends first":       {900 * ms, 300 * ms, 100 * ms},
		"the same timeout":                 {500 * ms, timeout, 500 * ms},
		"a longer timeout applies at once": {500 * ms, 2 * timeout, 1500 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.run(c.silence)
			a.reloadTimeout(c.reloaded)
			a.run(c.left - ms)
			a.expect()
			a.run(ms)
			a.expect("close b")
		})
	}
}

func TestShorterTimeoutSpeedsUpHeartbeatsAtOnce(t *testing.T) {
	b := standby(t)
	if b.reloadTimeout(heartbeat); b.sent["a"].Timeout != heartbeat {
		t.Errorf("b announces the timeout %s, want %s", b.sent["a"].Timeout, heartbeat)
	}
	a := active(t)
	clear(a.sent)
	if a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Timeout: heartbeat}); a.sent["b"] == nil {
		t.Error("got no heartbeat, want one as soon as the interval changes")
	}
}

func TestHeartbeatIntervalIsBounded(t *testing.T) {
	for announced, want := range map[time.Duration]time.Duration{0: time.Second, time.Nanosecond: 5 * time.Millisecond} {
		a := active(t)
		cfg := a.cfg
		cfg.Heartbeat, cfg.FailureTimeout = time.Minute, time.Hour
		a.step(Reconfigured{Config: cfg})
		a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Timeout: announced})
		if next := a.Due().Since(a.at.Now); next != want {
			t.Errorf("for a peer that announces %s the next heartbeat is due in %s, want %s", announced, next, want)
		}
	}
}

func TestHeartbeatsAreSentWhenDueOrChanged(t *testing.T) {
	a := active(t)
	a.run(heartbeat, "b")
	a.sent = map[string]*Heartbeat{}
	a.run(heartbeat-time.Millisecond, "b")
	if len(a.sent) > 0 {
		t.Error("a heartbeat came early")
	}
	a.run(time.Millisecond, "b")
	h := a.sent["b"]
	if h == nil || h.Role != Active || h.Generation != clock || h.Active != "a" || !h.Candidate || len(h.Hears) != 1 {
		t.Fatalf("got %+v, want the heartbeat of an active node that reaches b", h)
	}
	a.step(SelfChecked{Reachable: false})
	if h := a.sent["b"]; !h.Unreachable {
		t.Errorf("got %+v, want Unreachable", h)
	}
}
