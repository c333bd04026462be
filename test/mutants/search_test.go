package mutants

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// suite is the tests of a package that a flag selects.
type suite struct{ pkg, filter string }

const (
	onlyStories = "-test.run=^" + storiesTest + "$"
	onlySeeds   = "-test.run=^TestFreshSeeds$"
	inProcess   = "-test.skip=^TestProcess"
)

// nodeSuites run whole nodes. Stories come first, because their titles say what went wrong. The
// slow random schedules come last.
var nodeSuites = []suite{
	{"replication/internal/sim", onlyStories},
	{"replication/internal/session", onlyStories},
	{"replication/internal/session", inProcess},
	{"replication/internal/priority", inProcess},
	{"replication/internal/store", inProcess},
	{"replication/internal/quorum", inProcess},
	{"replication/internal/quota", inProcess},
	{"replication/internal/audit", inProcess},
	{"replication/internal/events", inProcess},
	{"replication", inProcess},
	{"replication/internal/sim", onlySeeds},
}

// widerSuites are searched after the mutant's own package, by its top-level directory.
var widerSuites = map[string][]suite{
	"lockcore":    append([]suite{{"lockcore/wire", inProcess}}, nodeSuites...),
	"replication": nodeSuites,
	"caddymodule": {{"caddymodule", inProcess}},
}

// suites returns the suites that may catch a mutant, in the order in which to try them.
func suites(m *Mutant) (all []suite) {
	if tests, _ := filepath.Glob(filepath.Join(root, m.pkg(), "*_test.go")); len(tests) > 0 {
		all = []suite{{m.pkg(), onlyStories}, {m.pkg(), inProcess}}
	}
	top, _, _ := strings.Cut(m.pkg(), "/")
	for _, s := range widerSuites[top] {
		if s.pkg != m.pkg() {
			all = append(all, s)
		}
	}
	return all
}

// search returns the first test that reliably catches the fault.
func (r *runner) search(suites []suite) testID {
	r.t.Helper()
	for _, s := range suites {
		for _, id := range failedTests(s.pkg, r.run(s.pkg, s.filter)) {
			if r.failsReliably(id) {
				return id
			}
		}
	}
	r.t.Fatal("no test catches the fault; write one")
	return testID{}
}

var (
	failLine = regexp.MustCompile(`(?m)^ *--- FAIL: (\S+) `)
	// testFrame matches a test function in the stack trace of a panic.
	testFrame = regexp.MustCompile(`\.(Test\w+)[.(]`)
)

// failedTests returns the failed test functions and stories in the output of a test binary.
func failedTests(pkg, out string) (failed []testID) {
	for _, match := range append(failLine.FindAllStringSubmatch(out, -1), testFrame.FindAllStringSubmatch(out, -1)...) {
		parts := strings.SplitN(match[1], "/", 3)
		switch {
		case parts[0] != storiesTest:
			parts = parts[:1]
		case strings.Contains(out, "--- FAIL: "+match[1]+"/"):
			continue // Another line names the story.
		case len(parts) == 3:
			parts[2] = strings.ReplaceAll(parts[2], "_", " ")
		}
		if id := (testID{pkg, strings.Join(parts, "/")}); !slices.Contains(failed, id) {
			failed = append(failed, id)
		}
	}
	return failed
}
