package bench

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
)

// This file is the child's side of the control pipe. For each line on stdin, the child collects
// garbage and writes a reply to stdout. It exits at the end of stdin, so it never outlives its
// parent.

// controlReply is a format for the bytes of live objects and the number of goroutines.
const controlReply = "ok %d %d\n"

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
		// Collect twice, because the contents of a sync.Pool survive one collection.
		runtime.GC()
		debug.FreeOSMemory()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		if _, err := fmt.Fprintf(replies, controlReply, m.HeapAlloc, runtime.NumGoroutine()); err != nil {
			return err
		}
	}
	return lines.Err()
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
