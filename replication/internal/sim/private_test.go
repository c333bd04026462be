package sim

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// TestPrivateNodeKeepsItsSlots plays the first seeds with a single node that can be private.
func TestPrivateNodeKeepsItsSlots(t *testing.T) {
	t.Parallel()
	run := Options{Shared: true, Private: true}
	isPrivate := func(seed uint64) bool {
		p := run.plan(seed)
		return p.options.Private()
	}

	seed, left := uint64(0), effort.Of(10, 300)
	runSeeds(t, []Options{run}, func() (uint64, bool) {
		seed++
		for !isPrivate(seed) {
			seed++
		}
		left--
		return seed, left >= 0
	})
}

func TestPrivateNodeIsExcusedOnlyForSlotsThatItCouldNotSave(t *testing.T) {
	t.Parallel()
	s := newStory(t, 1)
	s.do("options request_lease 30s")
	s.do("the cluster is a")
	c := &s.w.witness
	c.machine = s.newMachine("witness")
	for _, step := range []string{"the disk of a fails", "+ 1s"} {
		c.acquire(s.running("a"), func() {})
		s.do("+ 100ms")
		s.do(step)
	}

	if c.locks[0].unsaved || !c.locks[1].unsaved {
		t.Errorf("the saved slot is excused: %t, and the unsaved one: %t", c.locks[0].unsaved, c.locks[1].unsaved)
	}
}
