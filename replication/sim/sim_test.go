package sim

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	flagSeeds    = flag.Uint64("sim.seeds", 0, "how many fresh seeds to run, instead of as many as fit the time")
	flagFor      = flag.Duration("sim.for", 0, "for how long to run fresh seeds")
	flagSeed     = flag.Uint64("sim.seed", 0, "run this seed alone, and print all that happens")
	flagFrom     = flag.Uint64("sim.from", 0, "the first fresh seed, instead of one made of the time")
	flagClass    = flag.String("sim.class", "", "run fresh seeds of this class alone, such as restarts")
	flagFailures = flag.Int("sim.failures", 1, "after how many failures to give up")
	flagLines    = flag.Int("sim.lines", 200, "how much of a failed run's trace to print; 0 for all")
)

// batch runs seeds on all cores until the next one is refused or one fails.
func batch(t *testing.T, next func() (seed uint64, ok bool)) {
	t.Helper()
	var (
		mu     sync.Mutex
		sum    Result
		ran    int
		failed []*Failure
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
				result, err := Run(seed, Options{})
				mu.Lock()
				ran++
				sum.Add(&result)
				var f *Failure
				if errors.As(err, &f) {
					failed = append(failed, f)
					stop.Store(len(failed) >= *flagFailures)
				}
				mu.Unlock()
			}
		})
	}
	work.Wait()
	t.Logf("%d schedules in %s: %s", ran, time.Since(began).Round(time.Millisecond), sum.Table())
	for _, f := range failed {
		t.Errorf("%v\nreplay: go test ./replication/sim -run Fresh -sim.seed %d\n%s", f, f.Seed, tail(f.Trace))
	}
}

func tail(trace []string) string {
	if n := *flagLines; n > 0 && len(trace) > n {
		trace = append([]string{"…"}, trace[len(trace)-n:]...)
	}
	return strings.Join(trace, "\n")
}

// TestCorpus runs seeds that have shown something once, and some that have not.
func TestCorpus(t *testing.T) {
	t.Parallel()
	seeds := corpus
	batch(t, func() (uint64, bool) {
		if len(seeds) == 0 {
			return 0, false
		}
		seed := seeds[0]
		seeds = seeds[1:]
		return seed, true
	})
}

// TestFreshSeeds runs seeds that nobody has run before, if the flags say for how long.
func TestFreshSeeds(t *testing.T) {
	if *flagSeed != 0 {
		replay(t, *flagSeed)
		return
	}
	limit := 5 * time.Second
	switch {
	case *flagFor != 0:
		limit = *flagFor
	case *flagSeeds != 0:
		limit = 24 * time.Hour
	case testing.Short():
		limit = 2 * time.Second
	}
	// Without flags they are the same each time: a test that fails is to blame on a
	// change.
	from := uint64(5_000_000_000)
	switch {
	case *flagFrom != 0:
		from = *flagFrom
	case *flagFor != 0 || *flagSeeds != 0:
		from = uint64(time.Now().UnixNano())
	}
	t.Logf("the first seed is %d", from)
	deadline := time.Now().Add(limit)
	given := uint64(0)
	batch(t, func() (uint64, bool) {
		if time.Now().After(deadline) || *flagSeeds != 0 && given >= *flagSeeds {
			return 0, false
		}
		given++
		for *flagClass != "" && string(newPlan(from).class) != *flagClass {
			from++
		}
		from++
		return from - 1, true
	})
}

// replay prints all of one seed.
func replay(t *testing.T, seed uint64) {
	result, err := Run(seed, Options{Trace: true})
	for _, line := range result.Trace {
		fmt.Fprintln(os.Stdout, line)
	}
	if err != nil {
		t.Error(err)
	}
}

// TestSameSeedSameTrace: a seed that fails must fail again.
func TestSameSeedSameTrace(t *testing.T) {
	t.Parallel()
	count := uint64(40)
	if testing.Short() {
		count = 8
	}
	for seed := range count {
		a, err := runOnce(seed+1, false)
		b, again := runOnce(seed+1, true)
		if a.Hash != b.Hash || a.Steps != b.Steps || fmt.Sprint(err) != fmt.Sprint(again) {
			t.Errorf("seed %d: hash %x after %d steps (%v), then %x after %d (%v)", seed+1, a.Hash, a.Steps, err, b.Hash, b.Steps, again)
		}
	}
}

// corpus are the seeds of TestCorpus.
var corpus = func() (seeds []uint64) {
	for seed := range uint64(60) {
		seeds = append(seeds, seed+1)
	}
	return append(seeds,
		// Two nodes with different lists had one place, one generation and one millisecond,
		5885476998100, 6000016581,
		// and the last node that knew of a reign died when another one had just been started.
		7000014836,
		// All were stopped just when everything was put right.
		8000089208,
		// A node that had just been started took another generation before it could decide.
		9000018869,
		// A node was listed again while it stopped because it had been taken off the list.
		10000129094,
		// A node that was stopped was asked to hand off, and did when everything was put right.
		11000051571,
		// A node that had just been started lost the active one that it had only heard of, and
		// did not wait for its first word.
		13000062883,
		// Two active nodes, each the first on its own list, outbid each other a thousand times
		// a second. So did two of which only one listed the other.
		20000044075, 20200001684, 20200005628,
		// Two standbys made each other follow an active node that had crashed.
		21000004024,
		// A node that had just been started was paused while it stored its generation, and
		// decided before it noticed.
		22000061862,
		// A storage broke while no node ran that knew the last generation.
		23000075756,
		// A node that had stepped down lost its link while it took over the other's locks. It
		// then told them as its own, and one that had been released was held again.
		24000009345,
		// A node was restarted so fast that the active one took it for the process before, which
		// was stopping, and stopped itself without waiting for it.
		30000087175,
		// A handoff whose receiver never heard that it was to take over counted when that took
		// the role from another node. The simulator was wrong.
		32000001844,
		// A node that could not write its storage forgot what it had left there, though it had
		// the fuller copy of a peer by then; and that one took both for the same.
		32000002756,
		// A client closed a connection on which it had repeated an acquire that had just timed
		// out, and which got the key therefore. The simulator was wrong.
		18122100229424)
}()
