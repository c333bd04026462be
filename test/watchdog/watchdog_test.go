package watchdog

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const childVariable = "CADDYLOCK_WATCHDOG_CHILD"

// inChild reruns the test in a process of its own, where it must fail, and checks its output. It
// reports whether this is that process.
func inChild(t *testing.T, want string, flags ...string) bool {
	if os.Getenv(childVariable) != "" {
		return true
	}
	cmd := exec.Command(os.Args[0], append(flags, "-test.run=^"+t.Name()+"$", "-test.timeout=20s")...)
	cmd.Env = append(os.Environ(), childVariable+"=1")
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) || strings.Contains(string(out), "test timed out") {
		t.Errorf("got %v, want a failure with %q:\n%s", err, want, out)
	}
	return false
}

// This test is not parallel, because it sets the zone of the process.
func TestInBubbleIsTheSameInEveryZone(t *testing.T) {
	// The watchdog's ticker reads the pointer time.Local, so only the zone behind it may change.
	_ = time.Local.String() // Go loads the zone at its first use.
	original := *time.Local
	defer func() { *time.Local = original }()
	for _, hours := range []int{-12, 0, 14} {
		*time.Local = *time.FixedZone("", hours*60*60)
		if InBubble() {
			t.Errorf("UTC%+d: real time counts as virtual", hours)
		}
		synctest.Test(t, func(t *testing.T) {
			if !InBubble() {
				t.Errorf("UTC%+d: virtual time counts as real", hours)
			}
		})
	}
}

func TestHangAfterFailureEndsWithTheMessage(t *testing.T) {
	t.Parallel()
	if !inChild(t, "the first failure") {
		return
	}
	synctest.Test(t, func(t *testing.T) {
		Watch(t)
		var stuck sync.Mutex
		stuck.Lock()
		t.Cleanup(stuck.Lock)
		defer advance(afterFailure)
		t.Fatal("the first failure")
	})
}

func TestHangInVirtualTimeEnds(t *testing.T) {
	t.Parallel()
	if !inChild(t, "hangs in virtual time") {
		return
	}
	synctest.Test(t, func(t *testing.T) {
		Watch(t)
		advance(bubbleLimit)
		var stuck sync.Mutex
		stuck.Lock()
		t.Cleanup(stuck.Lock)
	})
}

func TestFailFastSkipsParallelTests(t *testing.T) {
	t.Parallel()
	if !inChild(t, "another test has failed", "-test.failfast", "-test.parallel=1", "-test.v") {
		return
	}
	for range 2 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			Watch(t)
			t.Error("a failure")
		})
	}
}
