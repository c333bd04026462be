package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// The two workloads, which are counted separately.
const (
	stories = iota
	seeds
	workloads
)

// testOf matches the simulator's tests for each workload.
var testOf = [workloads]string{stories: "TestStories", seeds: "Test(Quorum)?Corpus"}

// count is how often each workload ran a piece of code.
type count [workloads]int64

func (c count) total() int64 { return c[stories] + c[seeds] }

func (c count) minus(o count) count { return count{c[stories] - o[stories], c[seeds] - o[seeds]} }

// point is a position in a source file.
type point struct{ line, column int }

func (p point) compare(o point) int { return cmp.Or(p.line-o.line, p.column-o.column) }

// profile has Go's coverage counters, by file and by the start of the block that each counts.
type profile map[string]map[point]count

const module = "github.com/caddylock/caddylock/"

// add reads the coverage profile of a workload.
func (p profile) add(workload int, text string) error {
	_, blocks, _ := strings.Cut(text, "\n") // The first line names the mode.
	for line := range strings.Lines(blocks) {
		file, numbers, _ := strings.Cut(strings.TrimPrefix(line, module), ":")
		var start, end point
		var statements, ran int64
		_, err := fmt.Sscanf(numbers, "%d.%d,%d.%d %d %d", &start.line, &start.column, &end.line, &end.column, &statements, &ran)
		if err != nil {
			return fmt.Errorf("reading the coverage line %q: %w", line, err)
		}
		if p[file] == nil {
			p[file] = map[point]count{}
		}
		c := p[file][start]
		c[workload] += ran
		p[file][start] = c
	}
	return nil
}

// at returns the counter of the last block that starts at or before a point.
func (p profile) at(file string, at point) count {
	var last point
	for start := range p[file] {
		if start.compare(at) <= 0 && start.compare(last) > 0 {
			last = start
		}
	}
	return p[file][last]
}

// measure runs both workloads with counters in the packages of the files.
func measure(files []string) (_ profile, err error) {
	dir, err := os.MkdirTemp("", "branches")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	binary := filepath.Join(dir, "sim.test")
	err = execute(".", "go", "test", "-c", "-o", binary, "-covermode=count", "-coverpkg="+packagesOf(files), "./"+simulator)
	if err != nil {
		return nil, err
	}
	var (
		running  sync.WaitGroup
		texts    [workloads][]byte
		failures [workloads]error
	)
	for i, test := range testOf {
		running.Go(func() { texts[i], failures[i] = runTest(binary, test) })
	}
	running.Wait()
	p := profile{}
	return p, errors.Join(errors.Join(failures[:]...), p.add(stories, string(texts[stories])), p.add(seeds, string(texts[seeds])))
}

// runTest returns the coverage profile of one test. The counters are not atomic, so the test runs
// one simulation at a time.
func runTest(binary, test string) ([]byte, error) {
	out := fmt.Sprintf("%s.%x", binary, test)
	err := execute(simulator, binary, "-test.run=^"+test+"$", "-test.cpu=1", "-test.parallel=1", "-test.timeout=10m", "-test.coverprofile="+out)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(out)
}

func packagesOf(files []string) string {
	var packages []string
	for _, file := range files {
		packages = append(packages, "./"+path.Dir(file))
	}
	slices.Sort(packages)
	return strings.Join(slices.Compact(packages), ",")
}

func execute(dir, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("running %s: %w\n%s", cmd, err, out)
	}
	return nil
}
