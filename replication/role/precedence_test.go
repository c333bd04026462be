package role

import "testing"

// orphan returns c, the last in the list, after the active node x has crashed. a is an old node,
// and b has sent the given heartbeat.
func orphan(t *testing.T, precedence bool, b Heartbeat) *node {
	c := started(t, "c", "x", "a", "b", "c")
	c.at.Precedence = precedence
	c.linked("x", "a", "b")
	c.heartbeatFrom("x", Heartbeat{Role: Active, Generation: 7})
	c.heartbeatFrom("a", Heartbeat{Hears: []string{"b"}})
	c.heartbeatFrom("b", b)
	c.expectTold("a", "x")
	c.crashed("x")
	return c
}

// expectTold checks which active node the last heartbeat to a peer named.
func (n *node) expectTold(peer, want string) {
	n.t.Helper()
	if got := n.sent[peer].Active; got != want {
		n.t.Errorf("%s was told that %q is active, want %q", peer, got, want)
	}
}

func TestPrecedenceRanksBeforePriority(t *testing.T) {
	for name, want := range map[string]struct {
		own, ofB     bool
		role         Role
		toldA, toldB string
	}{
		"no node has it":      {false, false, Standby, "", ""},
		"only this node":      {true, false, Candidate, "c", "c"},
		"an earlier node too": {true, true, Standby, "c", ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := orphan(t, want.own, Heartbeat{Precedence: want.ofB})
			c.expectRole(want.role)
			c.expectTold("a", want.toldA)
			c.expectTold("b", want.toldB)
			c.receive("a", Message{Ask: 1})
			c.expectTold("a", want.toldA)
		})
	}
}

// b may have lost its precedence, and wait for a.
func TestPrecedenceOfUnreachablePeerIsIgnored(t *testing.T) {
	c := orphan(t, true, Heartbeat{Precedence: true})
	c.crashed("b")
	c.expectRole(Candidate)
}

func TestStoppingNodeHoldsNoPeerBack(t *testing.T) {
	c := orphan(t, true, Heartbeat{})
	c.step(StopRequested{})
	c.expectTold("a", "")
}

// It could step down for a node that is not active.
func TestActivePeerIsNotHeldBack(t *testing.T) {
	c := orphan(t, true, Heartbeat{})
	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 6})
	c.expectTold("a", "")
}

func TestEndOfPrecedenceIsAnnouncedAtOnce(t *testing.T) {
	c := orphan(t, true, Heartbeat{Precedence: true})
	before := c.sent["b"].Precedence
	c.at.Precedence = false
	c.step(CopyAdvanced{})
	c.expectTold("a", "")
	if after := c.sent["b"].Precedence; !before || after {
		t.Errorf("announced precedence %t and then %t, want true and then false", before, after)
	}
}

func TestLiveKnowsOnlyRunningPeers(t *testing.T) {
	c := orphan(t, false, Heartbeat{})
	for addr, want := range map[string]bool{"a": true, "x": false, "stranger": false} {
		if got := c.Live(addr); got != want {
			t.Errorf("Live(%q) = %t, want %t", addr, got, want)
		}
	}
}
