package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/workload"
)

// failoverOptions disables failback and sets failure_timeout to the server's default.
const failoverOptions = "failback_delay 1h\nfailure_timeout 2s"

// BenchmarkFailover kills the active node.
func BenchmarkFailover(b *testing.B) {
	measureGaps(b, nil, func(active *clustertest.Node) (restore func()) {
		active.Kill()
		return active.Start
	})
}

// BenchmarkHandoff measures handoffs on request and on SIGTERM. Neither may lose a lock.
func BenchmarkHandoff(b *testing.B) {
	for name, disrupt := range map[string]func(active *clustertest.Node) (restore func()){
		"asked": func(active *clustertest.Node) func() {
			active.HandOff()
			return func() {}
		},
		"stopped": func(active *clustertest.Node) func() {
			active.Stop()
			return active.Start
		},
	} {
		b.Run(name, func(b *testing.B) {
			if lost := measureGaps(b, nil, disrupt); lost > 0 {
				b.Errorf("%d locks were lost", lost)
			}
		})
	}
}

// BenchmarkVanished silently drops all packets to and from the active node. Each node runs in its
// own network namespace.
func BenchmarkVanished(b *testing.B) {
	network, printed := clustertest.Isolated(b, "-test.run=^$", "-test.bench=^BenchmarkVanished$",
		"-test.benchtime=1x", "-bench.moves="+strconv.Itoa(*moves))
	if network == nil {
		forwardMetrics(b, printed)
		return
	}
	measureGaps(b, network, func(active *clustertest.Node) (restore func()) {
		network.Unplug(active)
		return func() { network.Plug(active) }
	})
}

const (
	// enoughGrants is the number of grants per caller that shows that the cluster is serving.
	enoughGrants = 125
	// settleTime is the pause before each role change, which keeps the start of a process out of
	// the measurement. Its second half is the quiet baseline.
	settleTime = 400 * time.Millisecond
)

// measureGaps calls disrupt -bench.moves times, and returns the number of lost locks. disrupt must
// make another node active, and return a function that brings the old one back.
//
// gap-…-ms is the longest time that one of a client's eight busy goroutines went without a grant.
// quiet-…-ms is the same for the 200 ms before, so it shows the noise of the machine.
func measureGaps(b *testing.B, network *clustertest.Network,
	disrupt func(active *clustertest.Node) (restore func())) int64 {
	cluster := clustertest.Start(b, clustertest.Config{Options: failoverOptions, Network: network})
	var lost atomic.Int64
	pair := workload.ClientPair(clustertest.NewClient(b, cluster.Addrs()...))
	meter := workload.StartGapMeter(b.Context(), func(ctx context.Context, key string) error {
		err := pair(ctx, key)
		if errors.Is(err, client.ErrLost) {
			lost.Add(1)
			return nil
		}
		if err != nil && ctx.Err() == nil {
			b.Errorf("%s: %v", key, err)
		}
		return err
	})
	defer meter.Stop()
	var quiet, gaps []time.Duration
	for b.Loop() {
		for range *moves {
			active := cluster.Active()
			time.Sleep(settleTime / 2)
			meter.TakeGap()
			time.Sleep(settleTime / 2)
			quiet = append(quiet, meter.TakeGap())
			restore := disrupt(active)
			check(b, meter.Await(b.Context(), enoughGrants, clustertest.Timeout))
			gaps = append(gaps, meter.TakeGap())
			restore()
			cluster.AwaitInSync()
		}
	}
	b.ReportMetric(0, "ns/op")
	reportGaps(b, "gap", gaps)
	reportGaps(b, "quiet", quiet)
	return lost.Load()
}

func reportGaps(b *testing.B, name string, gaps []time.Duration) {
	slices.Sort(gaps)
	b.ReportMetric(millis(gaps[len(gaps)/2]), name+"-median-ms")
	b.ReportMetric(millis(gaps[len(gaps)-1]), name+"-max-ms")
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// forwardMetrics reports the metrics that this benchmark printed in a child process.
func forwardMetrics(b *testing.B, printed string) {
	b.Helper()
	for line := range strings.Lines(printed) {
		fields := strings.Fields(line)
		if len(fields) < 4 || !strings.HasPrefix(fields[0], b.Name()) {
			continue
		}
		for i := 2; i+1 < len(fields); i += 2 {
			var value float64
			if _, err := fmt.Sscan(fields[i], &value); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(value, fields[i+1])
		}
		b.ReportMetric(0, "ns/op")
		return
	}
	b.Fatalf("nothing was measured:\n%s", printed)
}
