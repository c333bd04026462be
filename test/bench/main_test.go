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

// These environment variables make the test binary run as a child process of a benchmark.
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
	rounds      = flag.Int("bench.rounds", 5, "number of slices for each side of a comparison")
	manyKeys    = flag.Int("bench.keys", 10_000_000, "distinct keys used by BenchmarkMemory/keys")
	heldKeys    = flag.Int("bench.held", 1_000_000, "keys held at once by BenchmarkMemory/held and BenchmarkJoin")
	moves       = flag.Int("bench.moves", 20, "number of failovers or handoffs per benchmark")
	soak        = flag.Duration("bench.soak", 10*time.Second, "duration of BenchmarkSoak")
	window      = flag.Duration("bench.window", 10*time.Second, "how long BenchmarkParked and BenchmarkHTTPWaiting measure CPU time")

	waitingRequests = flag.Int("bench.waiting", 10_000, "requests that wait in BenchmarkHTTPWaiting")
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
		startControl()
		serveLocks()
	case roleEcho:
		startControl()
		serveEcho()
	case roleDisturber:
		serveDisturbance()
	default:
		fmt.Fprintf(os.Stderr, "%s is %q, want %s, %s or %s\n", roleVariable, role, roleServer, roleEcho, roleDisturber)
		os.Exit(2)
	}
}

// check ends the benchmark if err is not nil.
func check(b *testing.B, err error) {
	if err != nil {
		b.Helper()
		b.Fatal(err)
	}
}
