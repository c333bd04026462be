package sim

import (
	"strings"
	"testing"
)

// TestMemoryChecksCanFail hides a fault from the checks, or invents a reply.
func TestMemoryChecksCanFail(t *testing.T) {
	t.Parallel()
	invent := func(s *story) { s.w.witness.locks = []*witnessed{{key: "jobs/1", token: 1}} }
	for _, c := range []struct {
		name, invariant string
		class           class
		cause           func(s *story)
	}{
		{"a successor lacks a promised grant", "no-loss", outages, func(s *story) {
			invent(s)
			s.w.checkWitnessed(s.running("b"))
		}},
		{"a successor lacks a grant without a doubt", "no-silent-loss", crashes, func(s *story) {
			invent(s)
			s.w.checkWitnessed(s.running("b"))
		}},
		{"a grant stays lost after a partition", "no-silent-loss", wild, invent},
		{"a doubt has no fault behind it", "no-false-doubt", crashes, func(s *story) {
			s.do("a loses power, then b loses power")
			s.do("a starts, then b starts")
			s.w.settle("after the power loss")
			s.node("a").disk.lossy, s.node("b").disk.lossy = false, false
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStory(t, 1)
			s.do("the cluster is a, b")
			s.w.plan.class = c.class

			c.cause(s)
			s.w.checkMemory()
			if err := s.w.failure; err == nil || !strings.HasPrefix(err.Error(), c.invariant) {
				t.Errorf("got %v, want a violation of %s", err, c.invariant)
			}
		})
	}
}
