//go:build linux

package chaos

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	_ "github.com/caddylock/caddylock" // registers the lock plugin
	"github.com/caddylock/caddylock/replication/mutants"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/leaks"
)

var (
	flagFor      = flag.Duration("chaos.for", 0, "for how long to run; without it a few rounds")
	flagSeed     = flag.Uint64("chaos.seed", 0, "run the round of this seed alone")
	flagFrom     = flag.Uint64("chaos.from", 1, "the first seed")
	flagClock    = flag.Bool("chaos.clock", false, "set wall clocks, too; builds a caddy for it")
	flagMutant   = flag.String("chaos.mutant", "", "build caddy with the fault of replication/mutants/mutants.txt whose sentence has this in it, to see whether that shows")
	flagLoopback = flag.Bool("chaos.loopback", false, "run on the loopback, without the faults that take network namespaces")
)

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	leaks.Main(m)
}

const (
	// fewRounds are run without flags.
	fewRounds = 2
	// summary is after how many rounds one sees what was found until then.
	summary = 25
)

func TestChaos(t *testing.T) {
	if testing.Short() {
		t.Skip("takes half a minute")
	}
	var network *clustertest.Network
	if !*flagLoopback {
		defer func() {
			if t.Skipped() {
				t.Log("-args -chaos.loopback runs what needs no network namespaces")
			}
		}()
		if network, _ = clustertest.Isolated(t, append(os.Args[1:], "-test.run=^TestChaos$", "-test.v")...); network == nil {
			return
		}
	}
	possible := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return f.time && !*flagClock || f.isolated && *flagLoopback })
	if *flagMutant != "" {
		t.Setenv("CADDYLOCK_BINARY", build(t, filepath.Join("..", "..", "replication", "mutants", "mutants.txt"), *flagMutant))
	} else if *flagClock {
		t.Setenv("CADDYLOCK_BINARY", build(t, filepath.Join("testdata", "clock.txt"), ""))
	}
	w := newWorld(t, network)
	first := w.idle()
	found := newFindings()
	for seed, began := *flagFrom, time.Now(); ; seed++ {
		if *flagSeed != 0 {
			seed = *flagSeed
		}
		p := newPlan(seed, possible)
		t.Log(p)
		if err := w.round(p, found); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if found.rounds%summary == 0 {
			t.Log(found)
		}
		if *flagSeed != 0 || *flagFor == 0 && found.rounds == fewRounds || *flagFor != 0 && time.Since(began) > *flagFor {
			break
		}
	}
	w.awaitIdle(first)
	t.Log(found)
}

// idle returns what the processes need while nobody uses them.
func (w *world) idle() (most usage) {
	w.tb.Helper()
	for _, n := range w.cluster.Nodes {
		u, err := measure(n)
		if err != nil {
			w.tb.Fatal(err)
		}
		most = usage{max(most.descriptors, u.descriptors), max(most.goroutines, u.goroutines), max(most.heap, u.heap)}
	}
	return most
}

// awaitIdle waits until the processes need no more than at first.
func (w *world) awaitIdle(first usage) {
	w.tb.Helper()
	clustertest.Eventually(w.tb, func() error { return w.idle().checkAgainst(first) })
	w.tb.Logf("the processes needed %+v at first, and now %+v", first, w.idle())
}

// build makes a caddy with the first changes of a list whose sentence has these words.
func build(t *testing.T, list, words string) (binary string) {
	t.Helper()
	all := mutants.Load(t, list)
	i := slices.IndexFunc(all, func(m *mutants.Mutant) bool { return strings.Contains(m.Sentence, words) })
	if i < 0 {
		t.Fatalf("%s has no %q", list, words)
	}
	t.Log("caddy is changed: ", all[i].Sentence)
	dir := t.TempDir()
	binary = filepath.Join(dir, "caddy.test")
	build := exec.Command("go", "test", "-c", "-ldflags=-s -w", "-overlay", all[i].Overlay(t, filepath.Join("..", ".."), dir), "-o", binary, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building a caddy that is changed: %v\n%s", err, out)
	}
	return binary
}
