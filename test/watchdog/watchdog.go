// Package watchdog makes a test that has failed end soon. After a failure, a deferred call or a cleanup
// may wait for a step that the test has skipped. In virtual time, a deadline does not help: a goroutine
// that waits for a mutex stops the clock, and a ticker keeps it running for ever.
//
// It uses the standard library only, because the client's tests import it.
package watchdog

import (
	"flag"
	"fmt"
	"reflect"
	"runtime/debug"
	"sync"
	"testing"
	"time"
)

const (
	tick = time.Second
	// afterFailure is how long a test may go on after it has failed.
	afterFailure = 30 * time.Second
	// bubbleLimit is how much real time a test in virtual time may take.
	bubbleLimit = 3 * time.Minute
)

var (
	mu sync.Mutex
	// watched has the time that each test has taken so far.
	watched = make(map[testing.TB]*clock)
	// anyFailed reports whether a test of this package's callers has failed.
	anyFailed bool
)

type clock struct {
	virtual            bool
	total, sinceFailed time.Duration
}

// The watchdog starts here, because a goroutine that a bubble starts has that bubble's clock.
func init() {
	go func() {
		for range time.Tick(tick) {
			if report := advance(tick); report != "" {
				debug.SetTraceback("all")
				panic(report)
			}
		}
	}()
}

// Watch ends the process, with the test's messages and all stacks, if the test hangs after a failure
// or in virtual time. It includes [FailFast]. A harness calls it before it registers its cleanups.
func Watch(tb testing.TB) {
	tb.Helper()
	mu.Lock()
	_, again := watched[tb]
	mu.Unlock()
	if again {
		return
	}
	FailFast(tb)
	mu.Lock()
	defer mu.Unlock()
	watched[tb] = &clock{virtual: InBubble()}
	tb.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		delete(watched, tb)
	})
}

// InBubble reports whether the caller runs in virtual time, which begins in the year 2000 in UTC.
func InBubble() bool { return time.Now().UTC().Year() == 2000 }

// FailFast skips the test under -failfast if another one has failed. Go itself still runs all tests
// that have called Parallel, and each of them could wait for its timeout.
//
// A harness that starts processes calls it in place of [Watch], which would skip the cleanups that
// print their logs.
func FailFast(tb testing.TB) {
	tb.Helper()
	mu.Lock()
	defer mu.Unlock()
	if option := flag.Lookup("test.failfast"); anyFailed && option != nil && option.Value.String() == "true" {
		tb.Skip("another test has failed")
	}
	tb.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		anyFailed = anyFailed || tb.Failed()
	})
}

// advance lets time pass for the watched tests, and describes one that hangs. Otherwise it allocates
// nothing, because some tests count allocations.
func advance(d time.Duration) (report string) {
	mu.Lock()
	defer mu.Unlock()
	for tb, c := range watched {
		if c.total += d; tb.Failed() {
			c.sinceFailed, anyFailed = c.sinceFailed+d, true
		}
		switch {
		case c.sinceFailed > afterFailure:
			return fmt.Sprintf("%s failed, and still runs %s later\n%s", tb.Name(), afterFailure, messages(tb))
		case c.virtual && c.total > bubbleLimit:
			return fmt.Sprintf("%s hangs in virtual time, after %s of real time\n%s", tb.Name(), bubbleLimit, messages(tb))
		}
	}
	return ""
}

// messages returns what the test and its parents have logged. Without -v, Go prints that only when
// the test ends, and it has no function that returns it.
func messages(tb testing.TB) (text string) {
	for test := reflect.ValueOf(tb); test.Kind() == reflect.Pointer && !test.IsNil(); test = test.Elem().FieldByName("parent") {
		if output := test.Elem().FieldByName("output"); output.Kind() == reflect.Slice {
			text = string(output.Bytes()) + text
		}
	}
	return text
}
