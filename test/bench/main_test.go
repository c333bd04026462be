package bench

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	"github.com/caddylock/caddylock/test/clustertest"
)

// The environment that makes the test binary one of the servers it measures.
const (
	roleVariable    = "CADDYLOCK_BENCH_ROLE"
	addressVariable = "CADDYLOCK_BENCH_ADDRESS"
	configVariable  = "CADDYLOCK_BENCH_CONFIG"
	profileVariable = "CADDYLOCK_BENCH_CPUPROFILE"
	// disturbanceVariable names one of neighbours.
	disturbanceVariable = "CADDYLOCK_BENCH_DISTURBANCE"
)

var (
	sliceLength = flag.Duration("bench.slice", 500*time.Millisecond, "length of a slice of load")
	rounds      = flag.Int("bench.rounds", 5, "alternations of what is compared in a benchmark")
	manyKeys    = flag.Int("bench.keys", 10_000_000, "different keys used one after the other by BenchmarkMemory/keys")
	heldKeys    = flag.Int("bench.held", 1_000_000, "keys held at once by BenchmarkMemory/held and BenchmarkJoin")
	moves       = flag.Int("bench.moves", 20, "how often the active node changes in a benchmark of a cluster")
	soak        = flag.Duration("bench.soak", 10*time.Second, "how long BenchmarkSoak goes on")
	window      = flag.Duration("bench.window", 10*time.Second, "how long the processor time of BenchmarkParked is taken")
)

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	switch role := os.Getenv(roleVariable); role {
	case "":
		os.Exit(m.Run())
	case roleServer:
		obeyParent()
		serveLocks()
	case roleEcho:
		obeyParent()
		serveEcho()
	case roleDisturber:
		serveDisturbance()
	default:
		fmt.Fprintf(os.Stderr, "%s is %q; it may be %s, %s or %s\n", roleVariable, role, roleServer, roleEcho, roleDisturber)
		os.Exit(2)
	}
}
