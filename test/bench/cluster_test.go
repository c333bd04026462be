package bench

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// clusterOptions is a format for a node's address, all addresses, and the replication mode.
const clusterOptions = `advertise %s
		peers %s
		secret ` + clusterSecret + `
		replication %s`

const clusterSecret = "nobody-else-knows-this"

// The active node logs these events when a peer becomes reachable and when it is in sync.
const (
	peerAlive = `"event":"peer-alive"`
	inSync    = `"event":"standby-synced"`
)

// startMember starts node i of the cluster with the given addresses.
func startMember(b *testing.B, addrs []string, i int, replication string) *process {
	b.Helper()
	return startNode(b, addrs[i], fmt.Sprintf(clusterOptions, addrs[i], strings.Join(addrs, " "), replication))
}

// startCluster starts a cluster and returns its active node once all standbys are in sync.
func startCluster(b *testing.B, replication string, size int) *process {
	b.Helper()
	addrs := freeAddresses(b, size)
	active := startMember(b, addrs, 0, replication)
	for i := 1; i < size; i++ {
		startMember(b, addrs, i, replication)
	}
	active.awaitLogged(b, inSync, size-1)
	return active
}

// BenchmarkCluster compares the active node of a cluster with a single node. It measures CPU time
// with many requests in flight, and latency with one.
func BenchmarkCluster(b *testing.B) {
	lone, echo := startServer(b), startEcho(b)
	for _, c := range []struct {
		replication string
		size        int
	}{{"async", 3}, {"sync", 3}, {"sync", 2}} {
		b.Run(fmt.Sprintf("%s-%d", c.replication, c.size), func(b *testing.B) {
			active := startCluster(b, c.replication, c.size)
			b.Run("8x64", func(b *testing.B) { benchmarkActive(b, lone, active) })
			b.Run("1x1", func(b *testing.B) { benchmarkRoundTrips(b, echo, lone, active) })
		})
	}
}

func benchmarkActive(b *testing.B, lone, active *process) {
	onLone, onActive := openGenerator(b, lone, 8, 64), openGenerator(b, active, 8, 64)
	f := figures{}
	for b.Loop() {
		for _, r := range alternate(onLone.runPairs, onActive.runPairs) {
			f.add("pairs/s", r.server.rate())
			f.add("lone-pairs/s", r.base.rate())
			f.add("active-µs/pair", r.server.cpuPerUnit())
			f.add("lone-µs/pair", r.base.cpuPerUnit())
			f.add("cpu-ratio", r.server.cpuPerUnit()/r.base.cpuPerUnit())
		}
	}
	f.report(b)
}

// benchmarkRoundTrips reports median request latencies, and the latency that replication adds in
// units of round trips to the echo server.
func benchmarkRoundTrips(b *testing.B, echo, lone, active *process) {
	onEcho, onLone, onActive := openGenerator(b, echo, 1, 1), openGenerator(b, lone, 1, 1), openGenerator(b, active, 1, 1)
	f := figures{}
	for b.Loop() {
		for range *rounds {
			r := oneRound(onEcho.runPairs, onActive.runPairs, *sliceLength)
			alone := onLone.runPairs(*sliceLength)
			trip, single, all := medianLatency(r.base), medianLatency(alone), medianLatency(r.server)
			f.micros("echo-µs", trip)
			f.micros("lone-µs", single)
			f.micros("active-µs", all)
			f.add("added-trips", float64(all-single)/float64(trip))
		}
	}
	f.report(b)
}

func medianLatency(s *sample) time.Duration { return s.latency.Quantile(0.5) }
