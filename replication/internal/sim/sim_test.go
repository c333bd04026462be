package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
)

var (
	flagSeeds    = flag.Uint64("sim.seeds", 0, "search this many fresh seeds")
	flagFor      = flag.Duration("sim.for", 0, "search fresh seeds for this long")
	flagSeed     = flag.Uint64("sim.seed", 0, "run only this seed and print its trace")
	flagShared   = flag.Bool("sim.shared", false, "with -sim.seed, run the workload with shared locks")
	flagQuorum   = flag.Bool("sim.quorum", false, "run or replay only the runs with quorum replication")
	flagPools    = flag.Bool("sim.pools", false, "with -sim.seed, add the jobs that wait for pools")
	flagPrivate  = flag.Bool("sim.private", false, "with -sim.seed, make a single node private")
	flagFrom     = flag.Uint64("sim.from", 0, "first fresh seed (default: fixed, or derived from the clock in a search)")
	flagClass    = flag.String("sim.class", "", "run only fresh seeds of this class, such as restarts")
	flagFailures = flag.Int("sim.failures", 1, "stop after this many failures")
	flagLines    = flag.Int("sim.lines", 200, "number of trace lines to print for a failure, or 0 for all")
)

// runSeeds runs seeds on all cores until next returns false or too many have failed.
func runSeeds(t *testing.T, runs []Options, next func() (seed uint64, ok bool)) {
	t.Helper()
	var (
		mu     sync.Mutex
		sum    Result
		ran    int
		failed int
		stop   atomic.Bool
		work   sync.WaitGroup
	)
	began := time.Now()
	for range runtime.GOMAXPROCS(0) {
		work.Go(func() {
			for !stop.Load() {
				mu.Lock()
				seed, ok := next()
				mu.Unlock()
				if !ok {
					return
				}
				result, err := runAll(seed, runs)
				mu.Lock()
				ran++
				sum.Add(&result)
				if err != nil {
					report(t, err)
					failed++
					stop.Store(failed >= *flagFailures)
				}
				mu.Unlock()
			}
		})
	}
	work.Wait()
	t.Logf("%d seeds in %s: %s", ran, time.Since(began).Round(time.Millisecond), sum.Table())
}

// report fails the test with an error of [Run], the command that replays it, and the end of its trace.
func report(t *testing.T, err error) {
	t.Helper()
	if f := new(Failure); errors.As(err, &f) {
		t.Errorf("%v\nreplay: go test ./replication/internal/sim -run Fresh -sim.seed %d -sim.class %q -sim.shared=%t -sim.quorum=%t -sim.pools=%t -sim.private=%t\n%s",
			f, f.Seed, f.Class, f.Shared, f.Quorum, f.Pools, f.Private, tail(f.Trace))
	}
}

// runAll runs a seed with each of the options, until a run fails.
func runAll(seed uint64, runs []Options) (sum Result, err error) {
	for i := 0; i < len(runs) && err == nil; i++ {
		var result Result
		result, err = Run(seed, runs[i])
		sum.Add(&result)
	}
	return sum, err
}

// freshRuns returns the runs of a fresh seed that the flags select.
func freshRuns() []Options {
	switch {
	case *flagClass == string(lasting):
		return []Options{lastingRun}
	case *flagQuorum || strings.HasPrefix(*flagClass, string(quorumWild)):
		return []Options{quorumWithPools}
	case *flagClass != "":
		return []Options{{}, sharedWithPools}
	}
	return []Options{{}, sharedWithPools, quorumWithPools}
}

func tail(trace []string) string {
	if n := *flagLines; n > 0 && len(trace) > n {
		trace = append([]string{"…"}, trace[len(trace)-n:]...)
	}
	return strings.Join(trace, "\n")
}

// TestCorpus runs a fixed set of seeds, including those that have found bugs. .ci/run gives the
// first few both workloads, one with a journal and one without. A full run has all four combinations.
func TestCorpus(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	seeds := effort.Of(corpus[:6], corpus)
	for _, seed := range seeds {
		for _, shared := range effort.Of([]bool{false}, []bool{false, true}) {
			var f *Failure
			if _, err := Run(seed, Options{Shared: shared, NoJournal: true}); errors.As(err, &f) {
				t.Errorf("without a journal: %v\n%s", f, tail(f.Trace))
			}
		}
	}
	runs := effort.Of([]Options{{Shared: true}}, []Options{{}, {Shared: true}})
	runSeeds(t, runs, func() (uint64, bool) {
		if len(seeds) == 0 {
			return 0, false
		}
		seed := seeds[0]
		seeds = seeds[1:]
		return seed, true
	})
}

// TestFreshSeeds runs a fixed number of fixed seeds, so every machine reaches the same verdict. With
// -sim.for or -sim.seeds it searches for failures instead, and the clock picks the first seed.
func TestFreshSeeds(t *testing.T) {
	if *flagSeed != 0 {
		replay(t, *flagSeed)
		return
	}

	began := time.Now()
	from, left := uint64(5_000_000_000), effort.Of[uint64](20, 60)
	if effort.Quick() {
		left = 1
	}
	if *flagFor != 0 || *flagSeeds != 0 {
		from = uint64(began.UnixNano())
		left = cmp.Or(*flagSeeds, math.MaxUint64)
	}
	from = cmp.Or(*flagFrom, from)
	t.Logf("the first seed is %d", from)

	runs := freshRuns()
	runSeeds(t, runs, func() (uint64, bool) {
		timeIsUp := *flagFor != 0 && time.Since(began) > *flagFor
		if left == 0 || timeIsUp {
			return 0, false
		}
		left--
		for *flagClass != "" && string(runs[0].plan(from).class) != *flagClass {
			from++
		}
		from++
		return from - 1, true
	})
}

// replay runs one seed and prints its whole trace.
func replay(t *testing.T, seed uint64) {
	result, err := Run(seed, Options{
		Trace: true, Shared: *flagShared, Quorum: *flagQuorum, Pools: *flagPools, Lasting: *flagClass == string(lasting),
		Private: *flagPrivate, CheckHistory: linearizable,
	})
	for _, line := range result.Trace {
		fmt.Fprintln(os.Stdout, line)
	}
	if err != nil {
		t.Error(err)
	}
}

// TestSameSeedSameTrace checks determinism, without which a failure could not be replayed.
func TestSameSeedSameTrace(t *testing.T) {
	t.Parallel()
	for seed := range effort.Of[uint64](2, 40) {
		a, err := runOnce(seed+1, Options{Shared: seed%2 == 1})
		b, again := runOnce(seed+1, Options{Shared: seed%2 == 1, Trace: true})
		if a.Hash != b.Hash || a.Steps != b.Steps || fmt.Sprint(err) != fmt.Sprint(again) {
			t.Errorf("seed %d: hash %x after %d steps (%v), then %x after %d (%v)", seed+1, a.Hash, a.Steps, err, b.Hash, b.Steps, again)
		}
	}
}

// corpus holds the seeds of TestCorpus.
var corpus = func() (seeds []uint64) {
	for seed := range uint64(60) {
		seeds = append(seeds, seed+1)
	}
	return append(seeds,
		// A merge replaced a holder with a single grant, and the history blamed a waiter for that holder's time.
		9104003808,
		// Two nodes with different peers lists shared a place, a generation and a millisecond.
		5885476998100, 6000016581,
		// The last node that knew of a generation died just after another node had started.
		7000014836,
		// All nodes were stopped just as the faults were repaired.
		8000089208,
		// A newly started node changed its generation before its first decision.
		9000018869,
		// A node rejoined the peers list while it was stopping after its removal.
		10000129094,
		// A paused node was asked to hand off, and did so after the faults were repaired.
		11000051571,
		// A newly started node lost an active node that it knew only through a peer, and did not
		// wait for that node's first heartbeat.
		13000062883,
		// Two active nodes, each first on its own list, outbid each other a thousand times a
		// second. The same happened when only one listed the other.
		20000044075, 20200001684, 20200005628,
		// An operator ended a doubt while the peer was stopped, and the two nodes then ran in turns.
		257325502512709,
		// Two standbys made each other follow an active node that had crashed.
		21000004024,
		// A newly started node was paused while storing its generation, and decided before it
		// detected the pause.
		22000061862,
		// A disk failed while no running node knew the last generation.
		23000075756,
		// A node that had stepped down lost its link while copying the winner's locks. It then sent
		// them back as its own grants, which revived a released lock.
		24000009345,
		// An entry arrived between two chunks of its shard.
		5048,
		// A node restarted so fast that the active node mistook it for the old, stopping process,
		// and stopped without waiting for it.
		30000087175,
		// A successor missed the take-over message and later replaced another node. The simulator
		// wrongly checked that as a handoff.
		32000001844,
		// A node that could not write its disk discarded its saved locks after a peer's newer copy
		// had replaced them. The peer then considered both copies equal.
		32000002756,
		// A client resent an acquire that had just timed out, and closed the connection before the
		// grant arrived. The simulator wrongly reported a leak.
		18122100229424,
		// A power loss brought an old state file back, and the snapshot that outdated it was gone.
		150045986122676,
		// All standbys fell behind the short log just before the crash. The simulator wrongly reported a loss.
		1144,
		// A node merged a share that had expired there, in the step in which it resumed. The simulator
		// wrongly took that for a second grant.
		1798315907836076441,
		// A renewal was lost with a disk. The simulator wrongly blamed a later handoff.
		1798316654629273700,
		// The simulator dropped the only acknowledgement of an idle standby.
		1798316654629275994,
		// A successor stepped down at once for a stale claim, and got the role back every millisecond.
		1798316654629276345,
		// A node became active on a hanging disk, and crashed. The simulator wrongly rejected the doubt.
		187872481325049,
		// The power failed before the manifest had the first long lease.
		900000174)
}()
