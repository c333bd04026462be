package bench

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// keptRole keeps the role where it is until it is to move, which silence does as soon as by
// default.
const keptRole = "failback_delay 1h\nfailure_timeout 2s"

// BenchmarkFailover kills the active node.
func BenchmarkFailover(b *testing.B) {
	measureMoves(b, nil, func(active *clustertest.Node) (restore func()) {
		active.Kill()
		return active.Start
	})
}

// BenchmarkHandoff has the active node hand off: because it is asked to, or because
// its process is to end. That loses no lock.
func BenchmarkHandoff(b *testing.B) {
	for name, move := range map[string]func(active *clustertest.Node) (restore func()){
		"asked": func(active *clustertest.Node) func() {
			active.HandOff()
			return func() {}
		},
		"stopped": func(active *clustertest.Node) func() {
			active.Signal(syscall.SIGTERM)
			active.WantEnd()
			return active.Start
		},
	} {
		b.Run(name, func(b *testing.B) {
			if lost := measureMoves(b, nil, move); lost > 0 {
				b.Errorf("%d locks were lost", lost)
			}
		})
	}
}

// BenchmarkVanished cuts the active node off from everybody, without a word.
func BenchmarkVanished(b *testing.B) {
	network, printed := clustertest.Isolated(b, "-test.run=^$", "-test.bench=^BenchmarkVanished$",
		"-test.benchtime=1x", "-bench.moves="+strconv.Itoa(*moves))
	if network == nil {
		reportAgain(b, printed)
		return
	}
	measureMoves(b, network, func(active *clustertest.Node) (restore func()) {
		network.Unplug(active)
		return func() { network.Plug(active) }
	})
}

const (
	// enoughGrants is how many grants to each caller show that a cluster serves.
	enoughGrants = 125
	// settling is how long a cluster is left alone before the next move, so that the
	// start of a process is not measured, too. The second half of it is the quiet that
	// a move is compared with.
	settling = 400 * time.Millisecond
)

// measureMoves measures for how long a caller of a busy client is granted nothing when the
// active node changes, and returns how many locks were lost. Move makes the node change, and
// restore makes the cluster whole again.
func measureMoves(b *testing.B, network *clustertest.Network,
	move func(active *clustertest.Node) (restore func())) (lost int) {
	cluster := clustertest.Start(b, clustertest.Config{Options: keptRole, Network: network})
	pulse := clustertest.StartPulse(b, cluster.Addrs()...)
	var quiet, gaps []time.Duration
	for b.Loop() {
		for range *moves {
			active := cluster.Active()
			time.Sleep(settling / 2)
			pulse.Gap()
			time.Sleep(settling / 2)
			quiet = append(quiet, pulse.Gap())
			restore := move(active)
			pulse.Await(enoughGrants)
			gaps = append(gaps, pulse.Gap())
			restore()
			cluster.AwaitWhole()
		}
	}
	b.ReportMetric(0, "ns/op")
	reportGaps(b, "gap", gaps)
	reportGaps(b, "quiet", quiet)
	return pulse.Lost()
}

func reportGaps(b *testing.B, what string, gaps []time.Duration) {
	slices.Sort(gaps)
	b.ReportMetric(millis(gaps[len(gaps)/2]), what+"-median-ms")
	b.ReportMetric(millis(gaps[len(gaps)-1]), what+"-max-ms")
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// reportAgain reports what the same benchmark has reported in another process.
func reportAgain(b *testing.B, printed string) {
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
