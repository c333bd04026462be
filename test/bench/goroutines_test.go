package bench

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/workload"
)

// BenchmarkGoroutines compares the Go client with rawClient when many goroutines share it, each
// with its own key. client-µs/pair is the CPU time of this whole process, including the garbage
// collector and the goroutines' loops. cpu-ratio is that time relative to rawClient.
func BenchmarkGoroutines(b *testing.B) {
	server := startServer(b)
	for _, shape := range []struct{ goroutines, connections int }{{1000, 2}, {512, 8}} {
		b.Run(fmt.Sprintf("%d-over-%d", shape.goroutines, shape.connections), func(b *testing.B) {
			benchmarkGoroutines(b, server, shape.goroutines, shape.connections)
		})
	}
}

func benchmarkGoroutines(b *testing.B, server *process, goroutines, connections int) {
	raw, library := dialRaw(b, server.addr, connections), openLibrary(b, server.addr, connections)
	// measure adds one slice of a client to f, and returns the client's CPU microseconds per pair.
	measure := func(f figures, name string, pair workload.PairFunc, d time.Duration) float64 {
		serverBefore, clientBefore, start := cpuTime(b, server.pid()), cpuTime(b, os.Getpid()), time.Now()
		pairs, err := workload.Run(context.Background(), pair, goroutines, d)
		if err != nil {
			b.Fatalf("%s client: %v", name, err)
		}
		onClient := sample{units: pairs, elapsed: time.Since(start), cpu: cpuTime(b, os.Getpid()) - clientBefore}
		onServer := sample{units: pairs, cpu: cpuTime(b, server.pid()) - serverBefore}
		f.add(name+"-pairs/s", onClient.rate())
		f.add(name+"-client-µs/pair", onClient.cpuPerUnit())
		f.add(name+"-server-µs/pair", onServer.cpuPerUnit())
		return onClient.cpuPerUnit()
	}
	addRound := func(f figures, d time.Duration) {
		base := measure(f, "raw", raw, d)
		f.add("library-cpu-ratio", measure(f, "library", library, d)/base)
	}
	f := figures{}
	for b.Loop() {
		addRound(figures{}, *sliceLength/5) // Warm up.
		for range *rounds {
			addRound(f, *sliceLength)
		}
	}
	f.report(b)
}

// openLibrary opens Go clients and uses them in turn. Each has two connections to the server.
func openLibrary(b *testing.B, addr string, connections int) workload.PairFunc {
	b.Helper()
	var pairs []workload.PairFunc
	for range connections / 2 {
		c, err := client.New([]string{addr})
		check(b, err)
		b.Cleanup(func() {
			if err := c.Close(context.Background()); err != nil {
				b.Error(err)
			}
		})
		pairs = append(pairs, workload.ClientPair(c))
	}
	var next atomic.Uint64
	return func(ctx context.Context, key string) error {
		return pairs[next.Add(1)%uint64(len(pairs))](ctx, key)
	}
}
