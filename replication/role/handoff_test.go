package role

import (
	"errors"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// handingOff returns the first of two nodes while it hands off to the second.
func handingOff(t *testing.T) *node {
	a := active(t)
	e := &HandoffRequested{}
	if a.step(e); e.Err != nil {
		t.Fatal(e.Err)
	}
	a.expect("freeze", "offer b")
	a.expectRole(HandingOff)
	return a
}

func (n *node) handoffID() uint64 { return n.handoff.id }

func TestActiveNodeDuringHandoff(t *testing.T) {
	t.Run("ends as a standby", func(t *testing.T) {
		a := handingOff(t)
		a.receive("b", Message{Ready: a.handoffID()})
		a.expect("take over b", "demote", "buffer", "ask b")
		a.expectRole(Fenced)
		a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: clock + 2})
		a.expect("redirect b 1800000002", "join b 1800000002")
		a.expectRole(Standby)
	})
	for name, fail := range map[string]func(a *node){
		"does not answer": func(a *node) { a.run(timeout, "b") },
		"crashes":         func(a *node) { a.crashed("b") },
		"is silent":       func(a *node) { a.run(timeout) },
		"is not in sync":  func(a *node) { a.step(SyncChanged{Peer: "b", InSync: false}) },
		"says ready too late": func(a *node) {
			id := a.handoffID()
			a.run(timeout, "b")
			a.receive("b", Message{Ready: id})
		},
	} {
		t.Run("stays active if the successor "+name, func(t *testing.T) {
			a := handingOff(t)
			fail(a)
			if len(a.outputs) == 2 && a.outputs[0] == "close b" {
				a.outputs = a.outputs[1:]
			}
			a.expect("thaw")
			a.expectRole(Active)
		})
	}
	t.Run("ignores messages of another handoff", func(t *testing.T) {
		a := handingOff(t)
		a.receive("b", Message{Ready: a.handoffID() + 1})
		a.receive("b", Message{TakeOver: a.handoffID()})
		a.expect()
		a.expectRole(HandingOff)
	})
	t.Run("steps down at once for a rival", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("c")
		b.crashed("a")
		b.heartbeatFrom("c", Heartbeat{})
		b.run(2*heartbeat, "c")
		b.expect("ask c")
		b.answerFrom("c", Heartbeat{})
		b.expect("promote 1800000000")
		b.heartbeatFrom("c", Heartbeat{Generation: clock, Active: "b"})
		b.step(SyncChanged{Peer: "c", InSync: true})
		b.step(&HandoffRequested{To: "c"})
		b.expect("freeze", "offer c")
		b.linked("a")
		b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: clock + 2})
		b.expect("demote rival", "buffer", "redirect a 1800000002", "join a 1800000002")
	})
}

// fenced returns a node that has sent TakeOver and has received nothing since.
func fenced(t *testing.T) *node {
	a := handingOff(t)
	a.receive("b", Message{Ready: a.handoffID()})
	a.expect("take over b", "demote", "buffer", "ask b")
	return a
}

// Guards against the bug in https://github.com/apecloud/kubeblocks-addons/issues/3065
func TestNodeIsFencedAfterTakeOver(t *testing.T) {
	t.Run("while no answer arrives", func(t *testing.T) {
		a := fenced(t)
		a.run(timeout-time.Millisecond, "b")
		a.expect()
		a.expectRole(Fenced)
	})
	t.Run("and asks again on a new link", func(t *testing.T) {
		a := fenced(t)
		a.step(LinkDown{Peer: "b"})
		a.linked("b")
		a.expect("ask b")
		a.expectRole(Fenced)
	})
	t.Run("until the successor says that it has not taken over", func(t *testing.T) {
		a := fenced(t)
		a.answerFrom("b", Heartbeat{Generation: clock})
		a.expect("ask b")
		a.expectRole(Candidate)
		a.answerFrom("b", Heartbeat{Generation: clock})
		a.expect("promote 1800000002")
	})
	t.Run("until the successor is dead", func(t *testing.T) {
		a := fenced(t)
		a.crashed("b")
		a.expect("promote 1800000002")
	})
	t.Run("despite an earlier heartbeat of the successor", func(t *testing.T) {
		a := fenced(t)
		a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a"})
		a.expect()
		a.expectRole(Fenced)
	})
}

func TestHandoffIsRejected(t *testing.T) {
	for name, c := range map[string]struct {
		node *node
		to   string
		want error
	}{
		"by a standby":                     {started(t, "a", "a", "b"), "", ErrNotActive},
		"during another":                   {handingOff(t), "", ErrUnderWay},
		"to itself":                        {active(t), "a", ErrNoSuccessor},
		"to an unknown node":               {active(t), "x", ErrNoSuccessor},
		"to a standby that is catching up": {withLaggingStandby(t), "b", ErrNoSuccessor},
		"without a standby in sync":        {withLaggingStandby(t), "", ErrNoSuccessor},
		"to a stopping standby":            {withStoppingStandby(t), "b", ErrNoSuccessor},
	} {
		before := c.node.Role()
		e := &HandoffRequested{To: c.to}
		c.node.step(e)
		if !errors.Is(e.Err, c.want) || c.node.Role() != before || len(c.node.outputs) > 0 {
			t.Errorf("%s: got %v, role %s and outputs %q; want %v and no change", name, e.Err, c.node.Role(), c.node.outputs, c.want)
		}
	}
}

func withLaggingStandby(t *testing.T) *node {
	a := active(t)
	a.step(SyncChanged{Peer: "b", InSync: false})
	return a
}

func withStoppingStandby(t *testing.T) *node {
	a := active(t)
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
	return a
}

// standby returns the second of two nodes. It follows the first and has its log up to index 10.
func standby(t *testing.T) *node {
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	b.expect("redirect a 7", "join a 7")
	b.at.Copy = oplog.Position{Generation: 7, Index: 10}
	return b
}

func TestSuccessorDuringHandoff(t *testing.T) {
	t.Run("sends Ready once it has caught up, then takes over", func(t *testing.T) {
		b := standby(t)
		b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 11}})
		b.expect()
		if !b.Offered() {
			t.Error("Offered() = false while catching up, want true")
		}
		b.at.Copy.Index = 11
		b.step(CopyAdvanced{})
		b.expect("ready a")
		b.receive("a", Message{TakeOver: 3})
		b.expect("promote 1800000000 planned")
		b.expectRole(Active)
	})
	for name, m := range map[string]Message{
		"an offer of another generation": {Offer: &Offer{ID: 3, Generation: 6, Index: 1}},
		"TakeOver without an offer":      {TakeOver: 3},
	} {
		t.Run("ignores "+name, func(t *testing.T) {
			b := standby(t)
			b.receive("a", m)
			b.expect()
			b.expectRole(Standby)
		})
	}
	t.Run("ignores an offer from a node that it does not follow", func(t *testing.T) {
		b := started(t, "b", "a", "b", "c")
		b.linked("a", "c")
		b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
		b.expect("redirect a 7", "join a 7")
		b.at.Copy.Generation = 7
		b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a"})
		b.receive("c", Message{Offer: &Offer{ID: 3, Generation: 7}})
		b.receive("c", Message{TakeOver: 3})
		b.expect()
	})
	t.Run("ignores an offer while stopping", func(t *testing.T) {
		b := standby(t)
		b.step(StopRequested{Within: timeout})
		b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.receive("a", Message{TakeOver: 3})
		b.expect()
	})
	t.Run("ignores TakeOver before Ready", func(t *testing.T) {
		b := standby(t)
		b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 11}})
		b.receive("a", Message{TakeOver: 3})
		b.expect()
		b.receive("a", Message{Offer: &Offer{ID: 4, Generation: 7, Index: 10}})
		b.expect("ready a")
		b.receive("a", Message{TakeOver: 3})
		b.expect()
	})
	t.Run("fails over if the active node dies", func(t *testing.T) {
		b := standby(t)
		b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.expect("ready a")
		b.crashed("a")
		b.expect("buffer", "promote 1800000000")
	})
	t.Run("forgets an offer when another node is active", func(t *testing.T) {
		b := standby(t)
		b.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 10}})
		b.expect("ready a")
		b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 9})
		b.expect("redirect a 9", "join a 9")
		b.receive("a", Message{TakeOver: 3})
		b.expect()
	})
}

func TestSuccessorIsFirstReachableStandby(t *testing.T) {
	a := started(t, "a", "a", "d", "b", "c")
	a.linked("b", "c", "d")
	follows := func(addr string, unreachable bool) {
		a.heartbeatFrom(addr, Heartbeat{Generation: a.Generation(), Active: "a", Unreachable: unreachable})
		a.step(SyncChanged{Peer: addr, InSync: true})
	}
	for _, addr := range []string{"b", "c", "d"} {
		a.heartbeatFrom(addr, Heartbeat{})
	}
	for _, addr := range []string{"b", "c", "d"} {
		a.answerFrom(addr, Heartbeat{})
	}
	a.expectRole(Active)
	for _, c := range []struct {
		addr        string
		unreachable bool
		want        string
	}{
		{"c", false, "c"}, {"b", false, "b"}, {"d", false, "d"}, {"d", true, "b"}, {"b", true, "c"}, {"c", true, "d"},
	} {
		if follows(c.addr, c.unreachable); a.Successor() != c.want {
			t.Errorf("after %+v: got successor %q", c, a.Successor())
		}
	}
}

func TestStoppingNodeHandsOffAndRetries(t *testing.T) {
	a := active(t)
	a.step(StopRequested{Within: timeout / 2})
	a.expect("freeze", "offer b")
	a.run(timeout/2, "b")
	a.expect("thaw")
	a.run(heartbeat, "b")
	a.expect("freeze", "offer b")
	a.receive("b", Message{Ready: a.handoffID()})
	a.expect("take over b", "demote", "buffer", "ask b")
	a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: clock + 2})
	a.expect("redirect b 1800000002", "join b 1800000002")
	a.crashed("b")
	a.expect("buffer")
	a.run(5 * timeout)
	a.expect()
}

// A node that stops waits for a peer that may soon be its successor.
func TestExpectsSuccessor(t *testing.T) {
	a := active(t)
	if a.ExpectsSuccessor() {
		t.Error("peer in sync: got true, want false")
	}
	a.step(SyncChanged{Peer: "b", InSync: false})
	if !a.ExpectsSuccessor() {
		t.Error("peer catching up: got false, want true")
	}
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
	if a.ExpectsSuccessor() {
		t.Error("stopping peer: got true, want false")
	}
	a.crashed("b")
	a.linked("b")
	if !a.ExpectsSuccessor() {
		t.Error("relinked peer: got false, want true")
	}
	a.run(timeout)
	if a.ExpectsSuccessor() {
		t.Error("silent peer: got true, want false")
	}
	a = active(t)
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Stopping: true})
	a.step(LinkDown{Peer: "b"})
	a.linked("b")
	if !a.ExpectsSuccessor() {
		t.Error("peer that restarted before it was declared dead: got false, want true")
	}
}

// A node can follow an indirect claim without ever having had a heartbeat from the active node.
func TestOfferBeforeFirstHeartbeatIsIgnored(t *testing.T) {
	b := started(t, "b", "a", "b", "c")
	b.linked("c")
	b.heartbeatFrom("c", Heartbeat{Generation: 7, Active: "a", Hears: []string{"a", "b"}})
	b.linked("a")
	b.expect("redirect a 7", "join a 7", "join a 7")
	b.at.Copy = oplog.Position{Generation: 7}
	b.receive("a", Message{Offer: &Offer{ID: 1, Generation: 7}})
	b.receive("a", Message{TakeOver: 1})
	b.expect()
	b.expectRole(Standby)
}

func TestReadyMustMatchCurrentHandoff(t *testing.T) {
	a := activeAlone(t, "a", "a", "b", "c")
	a.rejoin("b")
	a.rejoin("c")
	a.step(StopRequested{Within: timeout})
	first := a.handoffID()
	a.run(timeout+heartbeat, "b", "c")
	a.receive("b", Message{Ready: first})
	a.receive("c", Message{Ready: a.handoffID()})
	a.expect("freeze", "offer b", "thaw", "freeze", "offer b")
	a.receive("b", Message{Ready: a.handoffID()})
	a.linked("c")
	a.expect("take over b", "demote", "buffer", "ask b")
}

func TestHandoffFailsIfReloadRemovesSuccessor(t *testing.T) {
	a := handingOff(t)
	a.run(timeout - heartbeat)
	a.pause(heartbeat)
	a.step(Reconfigured{Config: a.config("a", "a")})
	a.expect("thaw")
}

func TestStandbyMustCatchUpAgainToSucceed(t *testing.T) {
	relinked := active(t)
	relinked.linked("b")
	activeAgain := fenced(t)
	for range 2 {
		activeAgain.answerFrom("b", Heartbeat{Generation: clock})
	}
	for name, a := range map[string]*node{"on a new link": relinked, "in a new generation": activeAgain} {
		if a.expectRole(Active); a.Successor() != "" {
			t.Errorf("%s: got a successor, want none", name)
		}
	}
}

func TestOfferEndsWhenSenderDies(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a")
	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	c.receive("a", Message{Offer: &Offer{ID: 3, Generation: 7, Index: 1}})
	c.crashed("a")
	c.at.Copy = oplog.Position{Generation: 7, Index: 1}
	c.step(CopyAdvanced{})
	c.expect("redirect a 7", "join a 7", "buffer")
}

func TestStaleAnswerDoesNotEndFence(t *testing.T) {
	a := handingOff(t)
	earlier := a.peer("b").asked
	a.receive("b", Message{Ready: a.handoffID()})
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Answers: earlier})
	a.expectRole(Fenced)
}
