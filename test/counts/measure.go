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
	windows = 32
	// maxRun ends a subject that hangs.
	maxRun = 5 * time.Minute
)

// measure returns the counts for one unit of a load. It leaves its files beside the program.
func measure(program string, l load) (counts, error) {
	dir, err := os.MkdirTemp(filepath.Dir(program), "run")
	if err != nil {
		return nil, err
	}
	if err := runLoad(program, l, dir); err != nil {
		return nil, err
	}
	all, err := readWindows(program, dir)
	if err != nil {
		return nil, err
	}
	return steadyCounts(all, l.window), nil
}

// runLoad runs the warm-up and the windows under Valgrind.
func runLoad(program string, l load, dir string) error {
	args := []string{l.mode, dir}
	if l.drive == nil {
		server, err := start(program, args...)
		if err != nil {
			return err
		}
		defer server.stop()
		args = []string{"client", server.addr}
	}
	s, err := start("valgrind", slices.Concat(valgrindFlags(dir), []string{program}, args)...)
	if err != nil {
		return err
	}
	defer s.stop()
	sendAndMark := s.mark
	if l.drive != nil {
		d := &driver{addr: s.addr}
		defer d.close()
		send := l.drive(d)
		sendAndMark = func(units int) error {
			send(units)
			return cmp.Or(d.err, s.mark(0))
		}
	}
	err = sendAndMark(l.warmUp)
	for i := 0; i < windows && err == nil; i++ {
		// Timers have become due while Callgrind wrote the last profile. They fire before the window.
		err = cmp.Or(sendAndMark(l.window), sendAndMark(l.window))
	}
	return err
}

// steadyCounts returns the counts for one unit. For each source, it takes one of the lowest
// windows, because timers add work to some, and to most on a busy machine.
func steadyCounts(all []counts, units int) counts {
	steady := counts{}
	for _, k := range kinds {
		amounts := map[string][]float64{}
		for i, window := range all {
			for source, amount := range window[k].sources {
				if amounts[source] == nil {
					amounts[source] = make([]float64, len(all))
				}
				amounts[source][i] = amount
			}
		}
		var c count
		for source, each := range amounts {
			slices.Sort(each)
			c.add(source, each[len(each)/8]/float64(units))
		}
		steady[k] = c
	}
	return steady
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

// mark lets the Go client make up to 255 pairs, and waits until the subject has set its next mark.
func (s *subject) mark(pairs int) (err error) {
	if _, err = s.input.Write([]byte{byte(pairs)}); err == nil { //nolint:gosec // see above
		_, err = s.output.ReadByte()
	}
	if err != nil {
		return fmt.Errorf("waiting for a mark: %w", err)
	}
	return nil
}
