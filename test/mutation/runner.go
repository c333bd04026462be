//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// A mutant can make tests spin, allocate or wait without end. Each of these kills it.
const (
	maxMemoryKiB = 2 << 20
	maxWait      = time.Minute
)

var (
	errTestsFail = errors.New("the tests fail")
	errNotViable = errors.New("the code does not compile")
)

// testRunner builds and runs a package's short tests.
type testRunner struct {
	Go    string // the real go command
	Tries int
	// MaxCPU bounds the processor time of one run, which hardly depends on the machine's load.
	MaxCPU time.Duration
}

// calibrate runs the tests without a mutant, and sets MaxCPU to a multiple of their time.
func (r *testRunner) calibrate(ctx context.Context, dir string) error {
	cpu, err := testRunner{Go: r.Go, Tries: 1, MaxCPU: maxWait}.test(ctx, dir)
	r.MaxCPU = 3*cpu + 2*time.Second
	return err
}

var compilerError = regexp.MustCompile(`\.go:\d+:\d+: `)

// test tests the package in dir, and returns the processor time of the longest run. Some tests of
// package client are in locktest, so that the client's users need not download the server's modules.
func (r testRunner) test(ctx context.Context, dir string) (cpu time.Duration, err error) {
	cpu, err = r.testPackage(ctx, dir)
	locktest := filepath.Join(dir, "locktest")
	if _, missing := os.Stat(locktest); err != nil || missing != nil {
		return cpu, err
	}
	more, err := r.testPackage(ctx, locktest)
	return max(cpu, more), err
}

// testPackage tests one package, and returns the processor time of the last run.
func (r testRunner) testPackage(ctx context.Context, dir string) (cpu time.Duration, err error) {
	temp, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(temp) }()
	program := filepath.Join(temp, "test")
	// Building takes most of the time: no debug information, no inlining, few collections.
	build := exec.CommandContext(ctx, r.Go, "test", "-c", "-trimpath", "-vet=off", "-gcflags=-dwarf=false -l", "-ldflags=-s -w", "-o", program)
	build.Dir, build.Env = dir, append(os.Environ(), "GOGC=800")
	if output, err := build.CombinedOutput(); err != nil {
		if compilerError.Match(output) {
			err = errNotViable
		}
		return 0, fmt.Errorf("%w\n%s", err, output)
	}
	for try := 0; try < r.Tries && err == nil; try++ {
		cpu, err = r.run(ctx, program, dir)
	}
	return cpu, err
}

// run ends the tests at the first failure; -failfast would let all parallel tests finish.
func (r testRunner) run(ctx context.Context, program, dir string) (cpu time.Duration, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	script := fmt.Sprintf(`ulimit -c 0; ulimit -d %d; ulimit -t %.0f; exec "$0" -test.short -test.timeout=%s 2>&1`,
		maxMemoryKiB, r.MaxCPU.Seconds(), maxWait)
	tests := exec.CommandContext(ctx, "sh", "-c", script, program)
	tests.Dir = dir
	pipe, err := tests.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := tests.Start(); err != nil {
		return 0, err
	}
	var output strings.Builder
	lines := bufio.NewScanner(pipe)
	for lines.Scan() {
		if fmt.Fprintln(&output, lines.Text()); strings.HasPrefix(lines.Text(), "--- FAIL") {
			stop()
		}
	}
	if lines.Err() != nil {
		stop()
	}
	if err := tests.Wait(); err != nil {
		return 0, fmt.Errorf("%w: %w\n%s", errTestsFail, err, &output)
	}
	return tests.ProcessState.UserTime() + tests.ProcessState.SystemTime(), nil
}
