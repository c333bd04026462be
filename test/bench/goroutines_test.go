package bench

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/bench/internal/procstat"
	"github.com/caddylock/caddylock/test/workload"
)

// clientKind is a client implementation. Its connections are closed when the benchmark ends.
type clientKind struct {
	name string
	open func(b *testing.B, addr string, connections int) workload.PairFunc
}

// clientKinds lists the clients to compare. The first is the baseline.
var clientKinds = []clientKind{{"raw", dialRaw}, {"library", openLibrary}}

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
	clients := make([]workload.PairFunc, len(clientKinds))
	for i, c := range clientKinds {
		clients[i] = c.open(b, server.addr, connections)
	}
	f := figures{}
	for b.Loop() {
		callInTurn(b, server, clients, goroutines, *sliceLength/5)
		for range *rounds {
			f.addCalls(callInTurn(b, server, clients, goroutines, *sliceLength))
		}
	}
	f.report(b)
}

// clientSample is one slice of one client.
type clientSample struct {
	pairs     int64
	elapsed   time.Duration
	clientCPU time.Duration
	serverCPU time.Duration
}

func (c *clientSample) rate() float64 { return float64(c.pairs) / c.elapsed.Seconds() }

// clientEach and serverEach return microseconds of CPU time per pair.
func (c *clientSample) clientEach() float64 { return c.clientCPU.Seconds() * 1e6 / float64(c.pairs) }
func (c *clientSample) serverEach() float64 { return c.serverCPU.Seconds() * 1e6 / float64(c.pairs) }

// callInTurn runs one slice for each client.
func callInTurn(b *testing.B, server *process, clients []workload.PairFunc, goroutines int, d time.Duration) []*clientSample {
	b.Helper()
	results := make([]*clientSample, len(clients))
	for i, pair := range clients {
		var err error
		if results[i], err = measureCalls(server, pair, goroutines, d); err != nil {
			b.Fatalf("%s client: %v", clientKinds[i].name, err)
		}
	}
	return results
}

// addCalls adds one round, which has a sample for each of clientKinds.
func (f figures) addCalls(results []*clientSample) {
	for i, c := range results {
		name := clientKinds[i].name
		f.add(name+"-pairs/s", c.rate())
		f.add(name+"-client-µs/pair", c.clientEach())
		f.add(name+"-server-µs/pair", c.serverEach())
		if i > 0 {
			f.add(name+"-cpu-ratio", c.clientEach()/results[0].clientEach())
		}
	}
}

func measureCalls(server *process, pair workload.PairFunc, goroutines int, d time.Duration) (*clientSample, error) {
	serverBefore, err := server.usage()
	if err != nil {
		return nil, err
	}
	clientBefore, err := procstat.CPUTime(os.Getpid())
	if err != nil {
		return nil, err
	}
	start := time.Now()
	pairs, err := workload.Run(context.Background(), pair, goroutines, d)
	if err != nil {
		return nil, err
	}
	c := &clientSample{pairs: pairs, elapsed: time.Since(start)}
	clientAfter, err := procstat.CPUTime(os.Getpid())
	if err != nil {
		return nil, err
	}
	serverAfter, err := server.usage()
	if err != nil {
		return nil, err
	}
	c.clientCPU, c.serverCPU = clientAfter-clientBefore, serverAfter.cpu-serverBefore.cpu
	return c, nil
}

// openLibrary opens Go clients and uses them in turn. Each has two connections to the server.
func openLibrary(b *testing.B, addr string, connections int) workload.PairFunc {
	b.Helper()
	var pairs []workload.PairFunc
	for range connections / 2 {
		c, err := client.New([]string{addr})
		if err != nil {
			b.Fatal(err)
		}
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
