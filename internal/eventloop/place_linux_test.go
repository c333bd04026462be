package eventloop

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func workByLoop(demands []demand, n int) []int64 {
	work := make([]int64, n)
	for _, d := range demands {
		work[d.loop] += d.work
	}
	return work
}

func TestPlaceSpreadsEqualSocketsEvenly(t *testing.T) {
	t.Parallel()
	demands := slices.Repeat([]demand{{work: 1000}}, 8)
	for _, n := range []int{2, 4, 8, 2, 1} {
		place(demands, n)
		if work := workByLoop(demands, n); slices.Min(work) != slices.Max(work) {
			t.Errorf("got the work %v for %d loops, want equal parts", work, n)
		}
	}
}

func TestPlaceKeepsTeamsTogetherAndThenMovesNothing(t *testing.T) {
	t.Parallel()
	const n = 5
	random := rand.New(rand.NewPCG(1, 2))
	demands := make([]demand, 2000)
	for i := range demands {
		demands[i] = demand{loop: random.IntN(8), work: 500 + random.Int64N(5000), team: uint32(max(random.IntN(100)-40, 0))}
	}
	demands[7] = demand{work: 9000, fixed: true}
	place(demands, n)
	loopOfTeam := make(map[uint32]int)
	for _, d := range demands {
		if loop, seen := loopOfTeam[d.team]; seen && d.team != 0 && loop != d.loop {
			t.Fatalf("team %d is in the loops %d and %d", d.team, loop, d.loop)
		}
		loopOfTeam[d.team] = d.loop
	}
	if work := workByLoop(demands, n); slices.Max(work) > slices.Min(work)*5/4 || demands[7].loop != 0 {
		t.Errorf("got the work %v and the fixed socket in loop %d, want about equal parts and loop 0", work, demands[7].loop)
	}
	before := slices.Clone(demands)
	if place(demands, n); !slices.Equal(demands, before) {
		t.Error("a second call moved sockets")
	}
}

// All clients may wait for one key now and then, as in an election, and still have much other work.
func TestPlaceSplitsATeamThatOverloadsALoop(t *testing.T) {
	t.Parallel()
	demands := slices.Repeat([]demand{{work: 1000, team: 9}}, 100)
	place(demands, 4)
	if work := workByLoop(demands, 4); slices.Max(work) > 28_000 {
		t.Errorf("got the work %v, want at most 28000 in a loop", work)
	}
}
