package mutants

import (
	"cmp"
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	flagRun    = flag.Bool("mutants.run", false, "build every mutant and check that the test named with it catches it")
	flagSince  = flag.String("mutants.since", "", "leave out the mutants whose entry, files and test are as in this commit")
	flagUpdate = flag.Bool("update", false, "like -mutants.run, but search for a test where needed, and write it into mutants.txt")
)

func TestMutantsAreCaught(t *testing.T) {
	if !*flagRun && !*flagUpdate {
		t.Skip("takes minutes; enable it with -mutants.run")
	}
	mutants := load(t)
	if *flagSince != "" {
		all := len(mutants)
		mutants = changesSince(t, *flagSince).affected(mutants)
		t.Logf("trying %d of %d mutants", len(mutants), all)
	}
	if !t.Run("Tests pass without a fault", func(t *testing.T) { checkBaseline(t, mutants) }) {
		return // A failing test would prove nothing about a mutant.
	}
	if *flagUpdate {
		t.Cleanup(func() { writeTests(t, mutants) })
	}
	for _, m := range mutants {
		t.Run(m.Sentence, func(t *testing.T) {
			t.Parallel()
			r := newRunner(t, m)
			switch id, listed := m.test(); {
			case listed && r.failsWithRetry(id):
			case *flagUpdate:
				m.CaughtBy = r.search(suites(m)).String()
			case listed:
				t.Errorf("%s does not catch the fault; find another test with -update, or write one", id)
			default:
				t.Errorf("%s names no test for the fault; find one with -update", faultList)
			}
		})
	}
}

// checkBaseline runs the mutants' tests on the unchanged code. It skips the simulator's random
// schedules, which are slow.
func checkBaseline(t *testing.T, mutants []*Mutant) {
	t.Helper()
	byPackage := map[string][]string{}
	for _, m := range mutants {
		if id, ok := m.test(); ok {
			function, _, _ := strings.Cut(id.name, "/")
			byPackage[id.pkg] = append(byPackage[id.pkg], function)
		}
	}
	r := newRunner(t, &Mutant{})
	for pkg, functions := range byPackage {
		// The runner's own timeout is for a single test. These are many, and .ci/release gives them a low priority.
		out := r.run(pkg, "-test.run=^("+strings.Join(functions, "|")+")$", "-test.skip=^TestFreshSeeds$", "-test.timeout=1h")
		if out != "" {
			t.Errorf("%s\n%s", pkg, out)
		}
	}
}

func TestEveryMutantNamesATestThatExists(t *testing.T) {
	t.Parallel()
	for _, m := range load(t) {
		if id, listed := m.test(); !listed || id.file() == "" {
			t.Errorf("%s names no existing test for %q; correct the name, or run with -update", faultList, m.Sentence)
		}
	}
}

// test returns the test that catches the fault, and reports whether the list names one.
func (m *Mutant) test() (id testID, listed bool) {
	id.pkg, id.name, listed = strings.Cut(m.CaughtBy, ": ")
	return id, listed
}

// faultHead matches a fault's sentence, and the line that names its test if there is one.
var faultHead = regexp.MustCompile(`(?m)^== .*\n(> .*\n)?`)

// writeTests writes each mutant's test into the list, and leaves all other lines as they are.
func writeTests(t *testing.T, mutants []*Mutant) {
	t.Helper()
	text, err := os.ReadFile(faultList)
	if err != nil {
		t.Fatal(err)
	}
	heads := map[string]string{}
	for _, m := range mutants {
		if m.CaughtBy != "" {
			heads["== "+m.Sentence] = "== " + m.Sentence + "\n> " + m.CaughtBy + "\n"
		}
	}
	writeFile(t, faultList, []byte(faultHead.ReplaceAllStringFunc(string(text), func(head string) string {
		first, _, _ := strings.Cut(head, "\n")
		return cmp.Or(heads[first], head)
	})))
}
