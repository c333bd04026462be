package bench

import (
	"time"
)

// sliceFunc puts load on a server for the given time.
type sliceFunc func(time.Duration) *sample

// round is a slice of the baseline followed by a slice of the server.
type round struct{ base, server *sample }

// alternate runs -bench.rounds rounds, after a short one for warming up.
func alternate(base, server sliceFunc) []round {
	oneRound(base, server, *sliceLength/5)
	results := make([]round, *rounds)
	for i := range results {
		results[i] = oneRound(base, server, *sliceLength)
	}
	return results
}

func oneRound(base, server sliceFunc, d time.Duration) round { return round{base(d), server(d)} }

// addRounds adds the rate and the CPU time per unit of each round.
func (f figures) addRounds(results []round, unit string) {
	for _, r := range results {
		f.add(unit+"s/s", r.server.rate())
		f.add("echo-pairs/s", r.base.rate())
		f.add("server-µs/"+unit, r.server.cpuPerUnit())
		f.add("echo-µs/pair", r.base.cpuPerUnit())
		f.add("cpu-ratio", r.server.cpuPerUnit()/r.base.cpuPerUnit())
	}
}
