package bench

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"time"

	"github.com/caddylock/caddylock/test/bench/internal/procstat"
)

// This file is the child's side of the control pipe. The parent sends one of these commands per
// line on stdin, and the child replies on stdout. The child exits at the end of stdin, so it never
// outlives its parent.
const (
	commandUsage = "usage"
	commandGC    = "gc"
)

// usage is the resource usage of a process.
type usage struct {
	cpu  time.Duration // user and system, since the process started
	rss  int64         // resident bytes
	heap int64         // bytes of live and not yet collected objects

	goroutines, descriptors int
}

// usageFormat is the reply to both commands. It has the fields of usage, in order.
const usageFormat = "ok %d %d %d %d %d\n"

// startControl serves the control pipe in the background, and starts the CPU profile if requested.
func startControl() {
	replies := os.Stdout
	os.Stdout = os.Stderr // Keep other output out of the control pipe.
	stopProfile := startProfile()
	go func() {
		err := serveControl(os.Stdin, replies)
		stopProfile()
		if err != nil {
			fmt.Fprintln(os.Stderr, "control pipe:", err)
			os.Exit(1)
		}
		os.Exit(0)
	}()
}

func serveControl(commands io.Reader, replies io.Writer) error {
	lines := bufio.NewScanner(commands)
	for lines.Scan() {
		if lines.Text() == commandGC {
			collectGarbage()
		}
		u, err := ownUsage()
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(replies, usageFormat, u.cpu, u.rss, u.heap, u.goroutines, u.descriptors); err != nil {
			return err
		}
	}
	return lines.Err()
}

// collectGarbage returns as much memory as possible to the system. It collects twice, because the
// contents of a sync.Pool survive one collection.
func collectGarbage() {
	runtime.GC()
	debug.FreeOSMemory()
}

func ownUsage() (usage, error) {
	var u usage
	var err error
	if u.cpu, err = procstat.CPUTime(os.Getpid()); err != nil {
		return u, fmt.Errorf("reading CPU time: %w", err)
	}
	if u.rss, err = procstat.ResidentBytes(os.Getpid()); err != nil {
		return u, fmt.Errorf("reading resident memory: %w", err)
	}
	if u.descriptors, err = procstat.Descriptors(os.Getpid()); err != nil {
		return u, fmt.Errorf("counting descriptors: %w", err)
	}
	u.goroutines = runtime.NumGoroutine()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	u.heap = int64(m.HeapAlloc)
	return u, nil
}

// startProfile profiles the lock server until stop is called.
func startProfile() (stop func()) {
	name := os.Getenv(profileVariable)
	if name == "" || os.Getenv(roleVariable) != roleServer {
		return func() {}
	}
	file, err := os.Create(fmt.Sprintf("%s.%d", name, os.Getpid()))
	if err == nil {
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "starting the profile:", err)
		os.Exit(1)
	}
	return func() {
		pprof.StopCPUProfile()
		file.Close()
	}
}
