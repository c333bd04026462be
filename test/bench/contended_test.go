package bench

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// runHandovers lets the connections compete for their key for d.
func (g *generator) runHandovers(d time.Duration) *sample {
	var contest load.Contest
	contenders := make([]*load.Contender, len(g.conns))
	for i := range contenders {
		contenders[i] = contest.NewContender()
	}
	timer := time.AfterFunc(d, contest.Stop)
	defer timer.Stop()
	s := g.run(d+drainTimeout, func(i int) load.Script { return contenders[i] })
	for _, c := range contenders {
		s.gaps.Merge(c.Gaps())
	}
	return s
}

// benchmarkContended compares a handover, which takes the same lines as a pair, with two echo
// baselines. One has the same number of connections. The other has a single connection, where each
// line waits for the previous one as it does in a handover.
func benchmarkContended(b *testing.B, echo, server *process, clients int) {
	// All connections have number 0, so they use the same key.
	onServer := open(b, server, clients, func(int) load.ConnConfig { return load.ConnConfig{Slots: 1, Lease: lease} })
	onEcho, single := openGenerator(b, echo, clients, 1), openGenerator(b, echo, 1, 1)
	f := figures{}
	for b.Loop() {
		results := alternate(onEcho.runPairs, onServer.runHandovers)
		f.addRounds(results, "handover")
		f.addHandovers(results)
		for _, r := range alternate(single.runPairs, onServer.runHandovers) {
			f.add("echo-1x1-µs/pair", r.base.cpuPerUnit())
			f.add("cpu-ratio-1x1", r.server.cpuPerUnit()/r.base.cpuPerUnit())
		}
	}
	f.report(b)
}

func (f figures) addHandovers(results []round) {
	var gaps load.Histogram
	for _, r := range results {
		f.add("fairness", float64(r.server.most)/float64(r.server.fewest))
		gaps.Merge(&r.server.gaps)
	}
	f.micros("p50-µs", gaps.Quantile(0.5))
	f.micros("p99-µs", gaps.Quantile(0.99))
}
