package bench

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
)

// sliceFunc puts load on a server for the given time.
type sliceFunc func(time.Duration) (*sample, error)

// round is a slice of the baseline followed by a slice of the server.
type round struct{ base, server *sample }

// alternate runs -bench.rounds rounds, after a short one for warming up.
func alternate(b *testing.B, base, server sliceFunc) []round {
	b.Helper()
	oneRound(b, base, server, *sliceLength/5)
	results := make([]round, *rounds)
	for i := range results {
		results[i] = oneRound(b, base, server, *sliceLength)
	}
	return results
}

func oneRound(b *testing.B, base, server sliceFunc, d time.Duration) round {
	b.Helper()
	var r round
	var err error
	if r.base, err = base(d); err != nil {
		b.Fatal(err)
	}
	if r.server, err = server(d); err != nil {
		b.Fatal(err)
	}
	return r
}

// addRounds adds the rate and the CPU time per unit of each round.
func (f figures) addRounds(results []round, unit string) {
	for _, r := range results {
		f.add(unit+"s/s", r.server.rate())
		f.add("echo-pairs/s", r.base.rate())
		f.add("server-µs/"+unit, r.server.cpuEach())
		f.add("echo-µs/pair", r.base.cpuEach())
		f.add("cpu-ratio", r.server.cpuEach()/r.base.cpuEach())
	}
}

// latencies merges the request latencies of the rounds.
func latencies(results []round) (base, server load.Histogram) {
	for _, r := range results {
		base.Merge(&r.base.latency)
		server.Merge(&r.server.latency)
	}
	return base, server
}
