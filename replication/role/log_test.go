package role

import (
	"slices"
	"testing"
	"time"
)

// expectMessages checks the log messages since the previous call.
func (n *node) expectMessages(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.messages, want) {
		n.t.Fatalf("%s logged %q, want %q", n.cfg.Self, n.messages, want)
	}
	n.messages = nil
}

func TestListDifferenceIsLoggedOncePerChange(t *testing.T) {
	a := active(t)
	a.messages = nil
	announce := func(list ...string) {
		for range 3 {
			a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Peers: list})
		}
	}
	announce("a", "b")
	a.expectMessages()
	announce("b", "a")
	a.expectMessages("the peers lists differ: this node has [a b], the peer has [b a]")
	a.step(Reconfigured{Config: a.config("a", "a", "b", "c")})
	a.expectMessages("the peers lists differ: this node has [a b c], the peer has [b a]")
	announce("a", "b", "c")
	a.expectMessages("the peers lists agree again")
	a.step(Reconfigured{Config: a.config("a", "a", "b")})
	a.expectMessages("the peers lists differ: this node has [a b], the peer has [a b c]")
	announce("a", "b")
	a.expectMessages("the peers lists agree again")
}

func TestLogSaysHowPeerEnded(t *testing.T) {
	const alone = "no peer is reachable"
	for name, c := range map[string]struct {
		last func(a *node)
		want string
	}{
		"stopped": {func(a *node) {
			a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
			a.crashed("b")
		}, "a peer has stopped"},
		"crashed": {func(a *node) { a.crashed("b") }, "a peer is unreachable"},
		"silent":  {func(a *node) { a.run(timeout) }, "a peer is unreachable"},
		"with another secret": {func(a *node) {
			a.step(LinkDown{Peer: "b"})
			for range int(timeout / heartbeat) {
				a.step(DialFailed{Peer: "b", Rejected: true})
				a.run(heartbeat)
			}
		}, "a peer is considered dead: it rejects this node; compare its secret and its peers list"},
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.messages = nil
			c.last(a)
			a.expectMessages(c.want, alone)
		})
	}
}

func TestLogDistinguishesPauseFromClockJump(t *testing.T) {
	a := active(t)
	a.messages = nil
	a.pause(time.Minute)
	a.tick()
	a.expectMessages("this node was paused: for 1m0s")
	a.at.Wall = a.at.Wall.Add(-time.Hour)
	a.pause(heartbeat)
	a.tick()
	a.expectMessages("this machine was suspended, or its clock was set: the clock moved by -59m59.9s in 100ms")
}

// Operators wait for this line during a rolling restart.
func TestLogReportsStandbyInSync(t *testing.T) {
	a := active(t)
	a.messages = nil
	a.step(SyncChanged{Peer: "b", InSync: false})
	a.expectMessages()
	a.step(SyncChanged{Peer: "b", InSync: true})
	a.step(SyncChanged{Peer: "b", InSync: true})
	a.expectMessages("a standby is in sync")
}

// b has the most recent copy, but only c's can be fetched.
func TestLogWarnsOfMissedCopy(t *testing.T) {
	const warning = "could not fetch a more recent copy from a peer: some grants may be lost; check the resources that were just locked"
	for index, want := range map[uint64][]string{11: {warning, "this node is active"}, 12: {"this node is active"}} {
		a := candidate(t)
		a.answerFrom("b", copyAt(5, 12))
		a.answerFrom("c", copyAt(5, index))
		a.step(FetchEnded{Peer: "b", OK: false})
		a.expect("fetch b", "fetch c")
		a.messages, a.at.Copy.Index = nil, index
		a.step(FetchEnded{Peer: "c", OK: true})
		a.expectMessages(want...)
	}
}

// expectEvents is like expectMessages but checks each line's level, event and peer.
func (n *node) expectEvents(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.events, want) {
		n.t.Fatalf("%s logs %q, want %q", n.cfg.Self, n.events, want)
	}
	n.events = nil
}

func TestLogReportsEveryFailoverAndReturn(t *testing.T) {
	b := standby(t)
	b.expectEvents("peer-alive a", "following a")
	for range 2 {
		b.crashed("a")
		b.expectEvents("warn peer-dead a", "warn alone b", "warn active-lost a", "became-active b")
		b.linked("a")
		b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: b.Generation() + 2})
		b.expectEvents("peer-alive a", "warn stepped-down a", "following a")
	}
}

func TestLogReportsEachEventOnce(t *testing.T) {
	starting := func(t *testing.T) *node { return started(t, "a", "a", "b") }
	for _, c := range []struct {
		from func(*testing.T) *node
		do   func(*node)
		want []string
	}{
		{starting, func(a *node) { a.step(DialFailed{Peer: "b", Rejected: true}) }, []string{"warn held-back-by-peer b"}},
		{standby, func(b *node) { b.step(LinkDown{Peer: "a"}); b.step(Delisted{Peer: "a"}) }, []string{"warn taken-off-list a"}},
		{candidate, func(a *node) { a.answerFrom("b", copyAt(6, 1)); a.answerFrom("c", copyAt(5, 1)) }, []string{"fetching-copy b"}},
		{active, func(a *node) { a.heartbeatFrom("b", Heartbeat{Generation: clock + 5}) }, []string{"warn generation-raised a"}},
		{active, func(a *node) { a.step(SelfChecked{Reachable: false}) }, []string{"warn unreachable a", "handoff-started b"}},
		{handingOff, func(a *node) { a.run(timeout, "b") }, []string{"warn handoff-failed b"}},
		{handingOff, func(a *node) { a.receive("b", Message{Ready: a.handoffID()}) }, []string{"handoff-done b"}},
		{verifying, func(a *node) { a.answerFrom("b", Heartbeat{}); a.run(heartbeat) }, []string{"still-active a"}},
		{
			verifying, func(a *node) { a.answerFrom("b", Heartbeat{Role: Active, Generation: clock + 2}) },
			[]string{"warn stepped-down-after-pause b", "following b"},
		},
	} {
		t.Run(c.want[0], func(t *testing.T) {
			n := c.from(t)
			n.events = nil
			c.do(n)
			n.expectEvents(c.want...)
			c.do(n)
			n.expectEvents()
		})
	}
}

func TestLogReportsReachabilityChanges(t *testing.T) {
	a := started(t, "a", "a", "b")
	for range 2 {
		a.step(SelfChecked{Reachable: false})
		a.step(SelfChecked{Reachable: true})
		a.expectEvents("warn unreachable a", "reachable a")
	}
}

func TestLogBlamesWallClockAfterShortPause(t *testing.T) {
	for pause, want := range map[time.Duration]string{timeout / 2: "warn clock-jumped a", timeout/2 + 1: "warn paused a"} {
		a := started(t, "a", "a", "b")
		a.pause(pause)
		a.at.Wall = a.at.Wall.Add(time.Hour)
		a.tick()
		a.expectEvents(want)
	}
}
