package bench

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/internal/load"
)

// BenchmarkEndToEnd compares the lock server with the echo server. A case such as 8x64 has 8
// connections with 64 requests in flight on each. Every request has its own key, and latency is
// measured per request.
//
// In contended64, 64 clients compete for one key. Latency runs from sending a release to reading
// the next grant.
func BenchmarkEndToEnd(b *testing.B) {
	server, echo := startServer(b), startEcho(b)
	for _, shape := range []struct{ connections, inFlight int }{
		{1, 1}, {8, 1}, {64, 1}, {8, 64}, {1, 64}, {64, 8},
	} {
		b.Run(fmt.Sprintf("%dx%d", shape.connections, shape.inFlight), func(b *testing.B) {
			benchmarkPairs(b, echo, server, shape.connections, shape.inFlight)
		})
	}
	b.Run("contended64", func(b *testing.B) { benchmarkContended(b, echo, server, 64) })
}

func benchmarkPairs(b *testing.B, echo, server *process, connections, inFlight int) {
	onEcho := openGenerator(b, echo, connections, inFlight)
	onServer := openGenerator(b, server, connections, inFlight)
	f := figures{}
	for b.Loop() {
		results := alternate(onEcho.runPairs, onServer.runPairs)
		f.addRounds(results, "pair")
		var latency load.Histogram
		for _, r := range results {
			latency.Merge(&r.server.latency)
		}
		f.micros("p50-µs", latency.Quantile(0.5))
		f.micros("p99-µs", latency.Quantile(0.99))
	}
	f.report(b)
}
