package eventloop

import (
	"math/rand/v2"
	"testing"
)

func TestLoopPollsOnlyWhileNearlyAllPollsFindAnEvent(t *testing.T) {
	t.Parallel()
	const waits = 100_000
	var p poller
	random := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct{ found, least, most float64 }{{0, 0, 0.002}, {0.5, 0, 0.005}, {0.99, 0.9, 1}, {0.1, 0, 0.005}, {1, 0.98, 1}} {
		polls := 0
		for range waits {
			if p.due() {
				polls++
				p.note(random.Float64() < c.found)
			}
		}
		if share := float64(polls) / waits; share < c.least || share > c.most {
			t.Errorf("when %v of the polls find an event: polled in %v of the waits, want %v to %v", c.found, share, c.least, c.most)
		}
	}
}
