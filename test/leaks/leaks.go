// Package leaks fails a package's tests if they leave goroutines or descriptors behind.
package leaks

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// patience is how long goroutines may take to end on a busy machine.
const patience = 10 * time.Second

// eventLoop is the receiver of the event loops' goroutines, which last as long as the process.
const eventLoop = "github.com/caddylock/caddylock/replication/eventloop.(*loop)."

// Main runs the tests, checks for leaks if they pass, and exits. Call it from TestMain.
// The options name goroutines that may stay.
func Main(m *testing.M, options ...goleak.Option) { os.Exit(Run(m, options...)) }

// Run is Main for a TestMain that cleans up afterwards. It returns the exit code.
func Run(m *testing.M, options ...goleak.Option) int {
	check := Baseline(options...)
	// The fuzzing engine leaves a signal handler and pipes of its own.
	if code := m.Run(); code != 0 || flag.Lookup("test.fuzz").Value.String() != "" {
		return code
	}
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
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

// Baseline notes the goroutines and descriptors that the process has now. The function
// that it returns names the ones added since. Descriptors are checked on Linux only.
func Baseline(options ...goleak.Option) (check func() error) {
	options = append(slices.Clip(options), goleak.IgnoreCurrent(),
		goleak.IgnoreAnyFunction(eventLoop+"run"), goleak.IgnoreAnyFunction(eventLoop+"guard"))
	before := descriptors()
	return func() error {
		err := goleak.Find(options...)
		for _, open := range descriptors() {
			if !slices.Contains(before, open) {
				err = errors.Join(err, fmt.Errorf("descriptor %s is still open", open))
			}
		}
		return err
	}
}

// descriptors lists the open files, sockets and pipes, each with its number. It leaves
// out the pollers, which Go and the event loops open on first use and keep.
func descriptors() (open []string) {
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
