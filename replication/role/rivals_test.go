package role

import "testing"

// activeAlone returns a node that is active in generation clock+1 because all peers are silent.
func activeAlone(t *testing.T, self string, peers ...string) *node {
	n := started(t, self, peers...)
	n.after(timeout)
	n.expect("promote 1800000001")
	return n
}

func TestHearsayOfTheSameGenerationIsOutbid(t *testing.T) {
	b := activeAlone(t, "b", "a", "b", "c")
	b.linked("c")
	b.hears("c", Heartbeat{Generation: clock + 1, Active: "a", Hears: []string{"a"}})
	b.expect("raise 1800000003")
}

func TestAnUnlistedRivalOfTheSameGenerationIsOutbid(t *testing.T) {
	b := activeAlone(t, "b", "b", "a")
	b.returns("a")
	b.take(b.Configure(b.at, b.config("b", "b")))
	b.hears("a", Heartbeat{Role: Active, Generation: clock + 1})
	b.expect("raise 1800000003")
}

// The peers d and e follow nodes that they do not hear themselves. Only a outranks b.
func TestOfSeveralDistantRivalsTheGreatestGenerationCounts(t *testing.T) {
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
			b.pass(timeout) // After a pause the node judges both answers at once.
			b.tick()
			b.answers("d", Heartbeat{Generation: c.generationOfC, Active: "c"})
			b.answers("e", Heartbeat{Generation: clock + 5, Active: "a"})
			b.after(heartbeat)
			b.expectRole(c.want)
		})
	}
}

func TestOfTwoActiveNodesOfOneGenerationTheFirstIsFollowed(t *testing.T) {
	c := started(t, "c", "a", "b", "c")
	c.linked("a", "b")
	c.hears("a", Heartbeat{Role: Active, Generation: 7})
	c.hears("b", Heartbeat{Role: Active, Generation: 7})
	c.expect("redirect a 7", "join a 7")
}

func TestAfterAPauseANodeDoesNotStepDownForAPeerThatChecksToo(t *testing.T) {
	a := woken(t)
	a.answers("b", Heartbeat{Role: Verifying, Generation: clock + 2})
	a.after(heartbeat)
	a.expect("thaw paused", "raise 1800000060")
}
