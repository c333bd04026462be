//go:build unix

package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// gremlinsFlags are the same for every run.
var gremlinsFlags = []string{
	"--invert-logical", "--invert-loopctrl",
	"--invert-negatives=false",       // the arithmetic mutants include these
	"--exclude-files=/",              // subpackages have runs of their own
	"--timeout-coefficient=10000000", // testRunner sets the limits
}

// gremlins runs the tool.
type gremlins struct {
	program string
	dir     string // has the stand-in for the go command, and all temporary files
	workers int
	runner  testRunner
}

// installGremlins builds the version that .ci/tools pins.
func installGremlins(dir string, o options) (gremlins, error) {
	build := exec.Command("go", "-C", ".ci/tools", "tool", "-n", "gremlins")
	build.Stderr = os.Stderr
	program, err := build.Output()
	if err != nil {
		return gremlins{}, fmt.Errorf("building gremlins, which works in the module's directory only: %w", err)
	}
	self, err := os.Executable()
	if err != nil {
		return gremlins{}, err
	}
	g := gremlins{
		program: strings.TrimSpace(string(program)), dir: dir, workers: o.workers,
		runner: testRunner{Go: build.Path, Tries: o.tries},
	}
	return g, os.Symlink(self, filepath.Join(dir, "go"))
}

// list returns a package's mutants without testing them.
func (g gremlins) list(ctx context.Context, pkg string) (mutants []mutant, err error) {
	err = g.unleash(ctx, pkg, nil, func(s site, _ string) { mutants = append(mutants, mutant{site: s}) })
	if err != nil {
		return nil, err
	}
	if len(mutants) == 0 {
		return nil, fmt.Errorf("gremlins reported no mutants in %s", pkg)
	}
	return mutants, nameMutants(mutants)
}

// test tries mutants of one package, and reports each with its status.
func (g gremlins) test(ctx context.Context, mutants []mutant, report func(mutant)) error {
	pkg := mutants[0].pkg()
	if err := g.runner.calibrate(ctx, pkg); err != nil {
		return fmt.Errorf("the tests of %s fail without a mutant: %w", pkg, err)
	}
	missing := len(mutants)
	err := g.unleash(ctx, pkg, mutants, func(s site, status string) {
		if i := slices.IndexFunc(mutants, func(m mutant) bool { return m.site == s }); i >= 0 && ctx.Err() == nil {
			missing--
			mutants[i].status = status
			report(mutants[i])
		}
	})
	if err == nil && missing > 0 {
		return fmt.Errorf("gremlins did not report %d mutants of %s: did the code change meanwhile?", missing, pkg)
	}
	return err
}

var outcome = regexp.MustCompile(`^ *([A-Z ]+) ([A-Z_]+) at (.+):(\d+):(\d+)$`)

// unleash runs gremlins on the selected mutants. It reports all mutants of the package.
func (g gremlins) unleash(ctx context.Context, pkg string, selected []mutant, report func(s site, status string)) error {
	settings, err := goCommandEnv(g.runner, selected)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, g.program, append([]string{"unleash", pkg, "--workers", strconv.Itoa(g.workers)}, gremlinsFlags...)...)
	cmd.Env = append(os.Environ(), settings, "PATH="+g.dir+":"+os.Getenv("PATH"), "TMPDIR="+g.dir)
	cmd.Stderr = os.Stderr
	// Compilers and tests must end with gremlins.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if field := outcome.FindStringSubmatch(lines.Text()); field != nil {
			line, _ := strconv.Atoi(field[4])
			column, _ := strconv.Atoi(field[5])
			report(site{path.Join(pkg, field[3]), line, column, field[2]}, field[1])
		}
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("gremlins on %s: %w", pkg, err)
	}
	return nil
}
