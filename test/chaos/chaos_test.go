//go:build linux

package chaos

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	_ "github.com/caddylock/caddylock" // registers the lock plugin
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/mutants"
)

var (
	flagFor      = flag.Duration("chaos.for", 0, "how long to run (default: one round)")
	flagSeed     = flag.Uint64("chaos.seed", 0, "run only the round with this seed")
	flagFrom     = flag.Uint64("chaos.from", 1, "the first seed")
	flagClock    = flag.Bool("chaos.clock", false, "also shift wall clocks, with a patched caddy")
	flagLoops    = flag.Bool("chaos.loops", false, "force many event loops, with a patched caddy")
	flagQuorum   = flag.Bool("chaos.quorum", false, "run every round with replication quorum")
	flagMutant   = flag.String("chaos.mutant", "", "build caddy with the mutant of test/mutants whose title contains this text")
	flagLoopback = flag.Bool("chaos.loopback", false, "run on the loopback, without the faults that need network namespaces")
)

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	leaks.Main(m)
}

// skipUnlessRequested skips a test in a quick run that has no -chaos flag.
func skipUnlessRequested(t *testing.T) {
	t.Helper()
	requested := false
	flag.Visit(func(f *flag.Flag) { requested = requested || strings.HasPrefix(f.Name, "chaos.") })
	if !requested {
		effort.SkipUnlessFull(t, "keeps many processes busy for seconds")
	}
}

// summaryEvery is the number of rounds between two printed summaries.
const summaryEvery = 25

func TestChaos(t *testing.T) {
	skipUnlessRequested(t)
	var network *clustertest.Network
	if !*flagLoopback {
		defer func() {
			if t.Skipped() {
				t.Log("-args -chaos.loopback runs the faults that need no network namespaces")
			}
		}()
		if network, _ = clustertest.Isolated(t, append(os.Args[1:], "-test.run=^TestChaos$", "-test.v")...); network == nil {
			return
		}
	}
	possible := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return f.shiftsClock && !*flagClock || f.needsNamespaces && *flagLoopback })
	usePatches(t)
	beds := make(map[int]*testbed) // by size
	found := newFindings()
	for seed, began := *flagFrom, time.Now(); ; seed++ {
		if *flagSeed != 0 {
			seed = *flagSeed
		}
		p := newPlan(seed, possible, *flagQuorum)
		t.Log(p)
		if beds[p.size] == nil {
			beds[p.size] = newTestbed(t, network, p.size, p.replication)
		}
		if err := beds[p.size].round(p, found); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if found.rounds%summaryEvery == 0 {
			t.Log(found)
		}
		if *flagSeed != 0 || time.Since(began) > *flagFor {
			break
		}
	}
	for _, bed := range beds {
		bed.awaitIdle()
	}
	t.Log(found)
}

// usePatches makes the nodes run a caddy with the patches that the flags ask for, if any.
func usePatches(t *testing.T) {
	t.Helper()
	var patches []*mutants.Mutant
	if *flagMutant != "" {
		patches = append(patches, findMutant(t, *flagMutant))
	}
	if *flagClock {
		patches = append(patches, mutants.Load(t, filepath.Join("testdata", "clock.txt"))...)
	}
	if *flagLoops {
		patches = append(patches, mutants.Load(t, filepath.Join("..", "clustertest", "testdata", "loops.txt"))...)
	}
	if patches == nil {
		return
	}

	patch := mutants.Combine(patches...)
	t.Log("patching caddy: ", patch.Sentence)
	t.Setenv("CADDYLOCK_BINARY", clustertest.Build(t, patch.Overlay(t, filepath.Join("..", ".."), t.TempDir())))
}

// findMutant returns the first mutant whose title contains words.
func findMutant(t *testing.T, words string) *mutants.Mutant {
	t.Helper()
	list := filepath.Join("..", "mutants", "mutants.txt")
	all := mutants.Load(t, list)
	i := slices.IndexFunc(all, func(m *mutants.Mutant) bool { return strings.Contains(m.Sentence, words) })
	if i < 0 {
		t.Fatalf("%s has no %q", list, words)
	}
	return all[i]
}
