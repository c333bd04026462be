package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

const (
	// windows is the number of measurements of a load, after its warm-up.
	windows = 13
	// maxRun ends a subject that hangs.
	maxRun = 5 * time.Minute
)

// measure returns the counts for one unit of a load. It leaves its files beside the program.
func measure(program string, l load) (counts, error) {
	dir, err := os.MkdirTemp(filepath.Dir(program), "run")
	if err != nil {
		return nil, err
	}
	mallocs, err := runLoad(program, l, dir)
	if err != nil {
		return nil, err
	}
	all, err := readWindows(program, dir, mallocs)
	if err != nil {
		return nil, err
	}
	return lowerQuartile(all, l.window), nil
}

// runLoad runs the warm-up and the windows under Valgrind. It returns the number of allocations at
// the end of each.
func runLoad(program string, l load, dir string) (mallocs []float64, err error) {
	args := []string{l.mode, dir}
	if l.drive == nil {
		server, err := start(program, args...)
		if err != nil {
			return nil, err
		}
		defer server.stop()
		args = []string{"client", server.addr}
	}
	s, err := start("valgrind", slices.Concat(valgrindFlags(dir), []string{program}, args)...)
	if err != nil {
		return nil, err
	}
	defer s.stop()
	d := &driver{addr: s.addr}
	defer d.close()
	endWindow := s.endWindow
	if l.drive != nil {
		send := l.drive(d)
		endWindow = func(units int) (float64, error) {
			send(units)
			return s.endWindow(0)
		}
	}
	for units := l.warmUp; len(mallocs) <= windows; units = l.window {
		soFar, err := endWindow(units)
		if err := cmp.Or(d.err, err); err != nil {
			return nil, err
		}
		mallocs = append(mallocs, soFar)
	}
	return mallocs, nil
}

// lowerQuartile picks a window for each kind, and divides its count by the units. It picks a low one,
// because timers and a busy machine add work to some windows.
func lowerQuartile(all []counts, units int) counts {
	picked := counts{}
	for _, k := range kinds {
		slices.SortFunc(all, func(a, b counts) int { return cmp.Compare(a[k].total, b[k].total) })
		c := all[len(all)/4][k]
		c.total /= float64(units)
		for source := range c.sources {
			c.sources[source] /= float64(units)
		}
		picked[k] = c
	}
	return picked
}

// subject is a running process of the program in the folder subject.
type subject struct {
	addr   string
	input  io.Writer
	output *bufio.Reader
	stop   func()
}

func start(program string, args ...string) (*subject, error) {
	ctx, cancel := context.WithTimeout(context.Background(), maxRun)
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // the subject, or Valgrind
	// Callgrind cannot follow the signals that preempt goroutines. A collection would fall into only
	// some windows, and the allocations that cause it are counted.
	cmd.Env = append(os.Environ(), "GODEBUG=asyncpreemptoff=1", "GOGC=off", "GOMEMLIMIT=off")
	cmd.Stderr = os.Stderr
	input, errIn := cmd.StdinPipe()
	output, errOut := cmd.StdoutPipe()
	if err := cmp.Or(errIn, errOut, cmd.Start()); err != nil {
		cancel()
		return nil, err
	}
	s := &subject{input: input, output: bufio.NewReader(output), stop: func() {
		_ = input.Close()
		_ = cmd.Wait() // A failure that matters has shown as a missing answer.
		cancel()
	}}
	if _, err := fmt.Fscanln(s.output, &s.addr); err != nil {
		s.stop()
		return nil, fmt.Errorf("waiting for %s to start: %w", cmd, err)
	}
	return s, nil
}

// endWindow lets the Go client make its pairs, and returns the number of allocations so far.
func (s *subject) endWindow(pairs int) (mallocs float64, err error) {
	if _, err = fmt.Fprintln(s.input, pairs); err == nil {
		_, err = fmt.Fscanln(s.output, &mallocs)
	}
	if err != nil {
		return 0, fmt.Errorf("waiting for the end of a window: %w", err)
	}
	return mallocs, nil
}
