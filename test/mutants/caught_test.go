package mutants

import (
	"flag"
	"strings"
	"testing"
)

var (
	flagRun    = flag.Bool("mutants.run", false, "build every mutant and check that the test named in README.md catches it")
	flagUpdate = flag.Bool("update", false, "like -mutants.run, but search for a test where needed, and rewrite README.md")
)

func TestMutantsAreCaught(t *testing.T) {
	if !*flagRun && !*flagUpdate {
		t.Skip("takes minutes; enable it with -mutants.run")
	}
	mutants, tab := load(t), readTable(t)
	if !t.Run("Tests pass without a fault", func(t *testing.T) { checkBaseline(t, tab, mutants) }) {
		return // A failing test would prove nothing about a mutant.
	}
	if *flagUpdate {
		t.Cleanup(func() { tab.write(t, mutants) })
	}
	for _, m := range mutants {
		t.Run(m.Sentence, func(t *testing.T) {
			t.Parallel()
			r := newRunner(t, m)
			switch id, listed := tab.get(m); {
			case listed && r.failsWithRetry(id):
			case *flagUpdate:
				tab.set(m, r.search(suites(m)))
			case listed:
				t.Errorf("%s does not catch the fault; find another test with -update, or write one", id)
			default:
				t.Errorf("%s names no test for the fault; find one with -update", readme)
			}
		})
	}
}

// checkBaseline runs the mutants' tests on the unchanged code. It skips the simulator's random
// schedules, which are slow and run in every ordinary test run.
func checkBaseline(t *testing.T, tab *table, mutants []*Mutant) {
	t.Helper()
	byPackage := map[string][]string{}
	for _, m := range mutants {
		if id, ok := tab.get(m); ok {
			function, _, _ := strings.Cut(id.name, "/")
			byPackage[id.pkg] = append(byPackage[id.pkg], function)
		}
	}
	r := newRunner(t, &Mutant{})
	for pkg, functions := range byPackage {
		if out := r.run(pkg, "-test.run=^("+strings.Join(functions, "|")+")$", "-test.skip=^TestFreshSeeds$"); out != "" {
			t.Errorf("%s\n%s", pkg, out)
		}
	}
}
