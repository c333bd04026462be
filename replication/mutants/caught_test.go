package mutants

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	flagRun    = flag.Bool("mutants.run", false, "build every mutant, and see whether the test that README.md names notices")
	flagUpdate = flag.Bool("update", false, "do so, look for another test where that one does not notice, and write README.md anew")
)

// suite is a package's tests, or some of them.
type suite struct {
	pkg  string
	args []string
}

// suites are where a test is looked for that notices a fault, by the folder that the
// fault is in. Stories come first, for they say in a sentence what is wrong, and
// schedules at random last.
var suites = map[string][]suite{
	"lockcore":    append([]suite{{"lockcore", onlyStories}, {"lockcore", nil}, {"lockcore/wire", nil}}, clusters...),
	"replication": clusters,
	"client":      {{"client", nil}},
	"caddymodule": {{"caddymodule", []string{"-test.skip=^TestProcess"}}},
}

var (
	clusters = []suite{
		{"replication/sim", onlyStories},
		{"replication/role", nil},
		{"replication", onlyStories},
		{"replication", nil},
		{"replication/eventloop", nil},
		{"replication/sim", []string{"-test.run=^TestFreshSeeds$"}},
	}
	onlyStories = []string{"-test.run=^" + stories + "$"}
)

// flags are what a package's tests are always run with.
var flags = map[string][]string{
	"replication/sim": {"-sim.from=1", "-sim.seeds=460", "-sim.lines=1"},
}

// TestMutantsAreCaught builds every mutant, and expects a test to fail.
func TestMutantsAreCaught(t *testing.T) {
	if !*flagRun && !*flagUpdate {
		t.Skip("takes minutes; -mutants.run does it")
	}
	mutants, known := load(t), readTable(t)
	chosen := selected(t, mutants)
	if !t.Run("Without a fault nothing fails", func(t *testing.T) { known.pass(t, chosen) }) {
		return // so a failure says nothing about a mutant
	}
	if *flagUpdate {
		t.Cleanup(func() { known.write(t, mutants) })
	}
	for _, m := range chosen {
		t.Run(m.Sentence, func(t *testing.T) {
			t.Parallel()
			b := newBuilder(t, m)
			switch by, is := known.get(m); {
			case is && b.failsSoon(t, by):
			case *flagUpdate:
				known.set(m, b.search(t, suites[m.folder()]))
			case is:
				t.Errorf("%s does not notice; look for a test that does with -update, or write one", by)
			default:
				t.Errorf("%s names no test that notices; look for one with -update", readme)
			}
		})
	}
}

// builder makes the test binaries of one mutant.
type builder struct {
	dir, overlay string
	built        map[string]string
}

func newBuilder(t *testing.T, m *Mutant) *builder {
	t.Helper()
	dir := t.TempDir()
	return &builder{dir: dir, overlay: m.Overlay(t, root, dir), built: map[string]string{}}
}

// build returns the package's tests as a program.
func (b *builder) build(t *testing.T, pkg string) string {
	t.Helper()
	if b.built[pkg] == "" {
		program := filepath.Join(b.dir, filepath.Base(pkg)+".test")
		// Building takes most of the time: no debug information, no inlining, few collections.
		build := exec.Command("go", "test", "-c", "-gcflags=./...=-dwarf=false -l", "-ldflags=-s -w",
			"-overlay", b.overlay, "-o", program, "./"+pkg)
		build.Dir, build.Env = root, append(os.Environ(), "GOGC=400")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("the mutant cannot be built: %v\n%s", err, out)
		}
		b.built[pkg] = program
	}
	return b.built[pkg]
}

// run runs some of a package's tests. out is what they say if one fails, else empty.
func (b *builder) run(t *testing.T, pkg string, args ...string) (out string) {
	t.Helper()
	tests := exec.Command(b.build(t, pkg), append(append([]string{"-test.timeout=5m"}, flags[pkg]...), args...)...)
	tests.Dir = filepath.Join(root, pkg)
	said, err := tests.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		return string(said)
	case err != nil:
		t.Fatal(err)
	}
	return ""
}

// fails runs one test, and reports whether it notices the fault.
func (b *builder) fails(t *testing.T, by test) bool {
	t.Helper()
	began := time.Now()
	out := b.run(t, by.pkg, by.only())
	if out == "" || strings.Contains(out, "panic: test timed out") {
		return false // a machine that is busy is no proof
	}
	t.Logf("%s notices in %s: %s", by, time.Since(began).Round(10*time.Millisecond), reason(out))
	return true
}

// failsSoon tries again once: a fault in who goes first may hide.
func (b *builder) failsSoon(t *testing.T, by test) bool {
	t.Helper()
	for range 2 {
		if b.fails(t, by) {
			return true
		}
	}
	return false
}

// reason is the first thing that a test complains of.
func reason(out string) string {
	for _, form := range []*regexp.Regexp{seed, complaint} {
		if found := form.FindString(out); found != "" {
			return found
		}
	}
	return ""
}

var (
	seed      = regexp.MustCompile(`seed \d+ \([\w ]+\): .*`)
	complaint = regexp.MustCompile(`(?m)_test\.go:\d+: .*|^panic: .*`)
)

// alwaysFails reports whether a test notices the fault by more than chance.
func (b *builder) alwaysFails(t *testing.T, by test) bool {
	t.Helper()
	for range 3 {
		if !b.fails(t, by) {
			return false
		}
	}
	return true
}

// search looks for a test that notices the fault.
func (b *builder) search(t *testing.T, suites []suite) test {
	t.Helper()
	for i := range suites {
		s := &suites[i]
		for _, found := range failures(s.pkg, b.run(t, s.pkg, s.args...)) {
			if b.alwaysFails(t, found) {
				return found
			}
		}
	}
	t.Fatal("no test notices")
	return test{}
}

// failures returns the tests that failed, as far as they have names for themselves.
func failures(pkg, out string) (failed []test) {
	for _, found := range append(failure.FindAllStringSubmatch(out, -1), trace.FindAllStringSubmatch(out, -1)...) {
		parts := strings.SplitN(found[1], "/", 3)
		switch {
		case parts[0] != stories:
			parts = parts[:1]
		case strings.Contains(out, "--- FAIL: "+found[1]+"/"):
			continue // one of its stories did
		case len(parts) == 3:
			parts[2] = strings.ReplaceAll(parts[2], "_", " ")
		}
		if by := (test{pkg, strings.Join(parts, "/")}); !slices.Contains(failed, by) {
			failed = append(failed, by)
		}
	}
	return failed
}

var (
	failure = regexp.MustCompile(`(?m)^ *--- FAIL: (\S+) `)
	// trace is where a test stands in that of a panic.
	trace = regexp.MustCompile(`\.(Test\w+)[.(]`)
)
