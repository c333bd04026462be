// Package leaks fails a package's tests if they leave goroutines or descriptors behind.
//
// It uses the standard library only, and so not goleak: the client's tests import it, and
// "go mod tidy" fetches their imports for every program that uses the client.
package leaks

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/environ"
)

// exitTimeout is how long goroutines may take to end on a busy machine.
const exitTimeout = 10 * time.Second

// permanent matches the goroutines that last as long as the process: the event loops, and Go's
// receiver of signals.
var permanent = regexp.MustCompile(`/eventloop\.\(\*(loop|pool)\)\.(run|watchdog)\(|os/signal\.loop\(|runtime\.ensureSigM`)

// Main runs the tests after [environ.Isolate], checks for leaks if they pass, and exits. Call it from
// TestMain.
func Main(m *testing.M) { os.Exit(Run(m)) }

// Run is Main for a TestMain that cleans up afterwards. It returns the exit code.
func Run(m *testing.M) int {
	environ.Isolate()
	check := baseline()
	// The fuzzing engine leaves a signal handler and pipes of its own.
	if code := m.Run(); code != 0 || flag.Lookup("test.fuzz").Value.String() != "" {
		return code
	}
	for deadline := time.Now().Add(exitTimeout); ; time.Sleep(10 * time.Millisecond) {
		err := check()
		if err == nil {
			return 0
		}
		if time.Now().After(deadline) {
			fmt.Fprintln(os.Stderr, "FAIL: the tests passed but leaked:", err)
			return 1
		}
	}
}

// baseline records the goroutines and descriptors that the process has now. The function
// that it returns names the ones added since. Descriptors are checked on Linux only.
func baseline() (check func() error) {
	running, before := goroutines(), Descriptors()
	return func() (err error) {
		for id, stack := range goroutines() {
			if running[id] == "" && !permanent.MatchString(stack) {
				err = errors.Join(err, fmt.Errorf("still running: %s", stack))
			}
		}
		for _, open := range Descriptors() {
			if !slices.Contains(before, open) {
				err = errors.Join(err, fmt.Errorf("descriptor %s is still open", open))
			}
		}
		return err
	}
}

// goroutines returns the stacks of all goroutines by their numbers.
func goroutines() map[string]string {
	var dump strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&dump, 2)
	stacks := map[string]string{}
	for stack := range strings.SplitSeq(dump.String(), "\n\n") {
		id, _, _ := strings.Cut(strings.TrimPrefix(stack, "goroutine "), " ")
		stacks[id] = stack
	}
	return stacks
}

// Descriptors lists the open files, sockets and pipes, each with its number. It leaves
// out the pollers, which Go and the event loops open on first use and keep.
func Descriptors() (open []string) {
	const dir = "/proc/self/fd/"
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		target, err := os.Readlink(dir + entry.Name())
		if err == nil && !strings.HasPrefix(target, "anon_inode:[event") {
			open = append(open, entry.Name()+" ("+target+")")
		}
	}
	return open
}
