package sim

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// TestLeftOutNodeCausesNoSecondActiveOne plays the first seeds of a class that is rare among fresh seeds.
func TestLeftOutNodeCausesNoSecondActiveOne(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	run := Options{}
	seed, left := uint64(0), effort.Of(8, 40)
	runSeeds(t, []Options{run}, func() (uint64, bool) {
		seed++
		for run.plan(seed).class != leftOut {
			seed++
		}
		left--
		return seed, left >= 0
	})
}
