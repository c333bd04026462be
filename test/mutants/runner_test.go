package mutants

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// packageFlags are passed to every run of a package's tests.
var packageFlags = map[string][]string{
	"replication/internal/sim": {"-sim.from=1", "-sim.seeds=460", "-sim.lines=1"},
}

// runner builds and runs the test binaries of one mutant.
type runner struct {
	t            *testing.T
	dir, overlay string
	// binaries has the paths of the binaries built so far, by package.
	binaries map[string]string
}

func newRunner(t *testing.T, m *Mutant) *runner {
	t.Helper()
	dir := t.TempDir()
	return &runner{t: t, dir: dir, overlay: m.Overlay(t, root, dir), binaries: map[string]string{}}
}

// build returns the path of a package's test binary.
func (r *runner) build(pkg string) string {
	r.t.Helper()
	if r.binaries[pkg] == "" {
		binary := filepath.Join(r.dir, filepath.Base(pkg)+".test")
		// Building takes most of the time, so skip vet, debug information and inlining, and let the
		// compiler collect garbage less often.
		cmd := exec.Command("go", "test", "-c", "-vet=off", "-gcflags=./...=-dwarf=false -l", "-ldflags=-s -w",
			"-overlay", r.overlay, "-o", binary, "./"+pkg)
		cmd.Dir, cmd.Env = root, append(os.Environ(), "GOGC=400")
		if out, err := cmd.CombinedOutput(); err != nil {
			r.t.Fatalf("building the mutant: %v\n%s", err, out)
		}
		r.binaries[pkg] = binary
	}
	return r.binaries[pkg]
}

// run runs a package's tests. It returns their output if they fail, and "" if they pass.
func (r *runner) run(pkg string, args ...string) string {
	r.t.Helper()
	cmd := exec.Command(r.build(pkg), slices.Concat([]string{"-test.timeout=5m"}, packageFlags[pkg], args)...)
	cmd.Dir, cmd.Env = filepath.Join(root, pkg), append(os.Environ(), "CADDYLOCK_FULL_TESTS=1")
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		return string(out)
	case err != nil:
		r.t.Fatal(err)
	}
	return ""
}

// fails runs one test and reports whether it catches the fault. A timeout does not count, because a
// busy machine can cause it.
func (r *runner) fails(id testID) bool {
	r.t.Helper()
	start := time.Now()
	out := r.run(id.pkg, id.runFlag())
	if out == "" || strings.Contains(out, "panic: test timed out") {
		return false
	}
	reason := cmp.Or(failedSeed.FindString(out), failureMessage.FindString(out))
	r.t.Logf("%s caught it in %s: %s", id, time.Since(start).Round(10*time.Millisecond), reason)
	return true
}

var (
	failedSeed     = regexp.MustCompile(`seed \d+ \([\w ]+\): .*`)
	failureMessage = regexp.MustCompile(`(?m)_test\.go:\d+: .*|^panic: .*`)
)

// failsWithRetry gives the test two runs, because a fault that depends on a race can hide in one.
func (r *runner) failsWithRetry(id testID) bool {
	r.t.Helper()
	for range 2 {
		if r.fails(id) {
			return true
		}
	}
	return false
}

// failsReliably reports whether the test catches the fault three times in a row.
func (r *runner) failsReliably(id testID) bool {
	r.t.Helper()
	for range 3 {
		if !r.fails(id) {
			return false
		}
	}
	return true
}
