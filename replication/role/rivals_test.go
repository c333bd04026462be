package role

import "testing"

// activeAlone returns a node that is active in generation clock+1 because all peers are silent.
func activeAlone(t *testing.T, self string, peers ...string) *node {
	n := started(t, self, peers...)
	n.run(timeout)
	n.expect("promote 1800000001")
	return n
}

func TestIndirectClaimOfSameGenerationIsOutbid(t *testing.T) {
	b := activeAlone(t, "b", "a", "b", "c")
	b.linked("c")
	b.heartbeatFrom("c", Heartbeat{Generation: clock + 1, Active: "a", Hears: []string{"a"}})
	b.expect("bump 1800000003")
}

func TestUnlistedRivalOfSameGenerationIsOutbid(t *testing.T) {
	b := activeAlone(t, "b", "b", "a")
	b.rejoin("a")
	b.step(Reconfigured{Config: b.config("b", "b")})
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: clock + 1})
	b.expect("bump 1800000003")
}

// d and e follow nodes that they cannot reach. Only a has a higher priority than b.
func TestDistantRivalOfGreatestGenerationDecides(t *testing.T) {
	for name, c := range map[string]struct {
		generationOfC uint64
		crashed       bool
		want          Role
	}{
		"a has the greatest":          {clock + 4, false, Standby},
		"c has the greatest":          {clock + 6, false, Active},
		"the first peer breaks a tie": {clock + 5, false, Active},
		"c has crashed":               {clock + 6, true, Standby},
	} {
		t.Run(name, func(t *testing.T) {
			b := activeAlone(t, "b", "a", "b", "c", "d", "e")
			if b.linked("d", "e"); c.crashed {
				b.linked("c")
				b.crashed("c")
			}
			b.pause(timeout) // After a pause the node judges both answers at once.
			b.tick()
			b.answerFrom("d", Heartbeat{Generation: c.generationOfC, Active: "c"})
			b.answerFrom("e", Heartbeat{Generation: clock + 5, Active: "a"})
			b.run(heartbeat)
			b.expectRole(c.want)
		})
	}
}

func TestFirstOfTwoEqualClaimsIsFollowed(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7})
	c.heartbeatFrom("b", Heartbeat{Role: Active, Generation: 7})
	c.expect("redirect a 7", "join a 7")
}

func TestVerifyingNodeDoesNotYieldToVerifyingPeer(t *testing.T) {
	a := verifying(t)
	a.answerFrom("b", Heartbeat{Role: Verifying, Generation: clock + 2})
	a.run(heartbeat)
	a.expect("thaw paused", "bump 1800000060")
}

func TestSuccessorYieldsOnlyToAClaimAsRecentAsItsPredecessor(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.heartbeatFrom("a", Heartbeat{Role: HandingOff, Generation: 7})
	c.heartbeatFrom("b", Heartbeat{Role: Active, Generation: 9})
	c.at.Copy.Generation = 9
	c.receive("b", Message{Offer: &Offer{ID: 1, Generation: 9}})
	c.receive("b", Message{TakeOver: 1})
	c.expectRole(Active)

	c.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 9})
	c.expectRole(Standby)
}
