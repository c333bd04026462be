package env

import (
	"fmt"
	"time"
)

// The parts of a node use these functions in their Check methods, which tests call.

// CheckCount returns an error if a counter differs from the things that it counts.
func CheckCount(what string, counter, actual int) error {
	if counter != actual {
		return fmt.Errorf("no-leak: %s: the counter is %d, want %d", what, counter, actual)
	}
	return nil
}

// CheckNone returns an error unless count is 0.
func CheckNone(what string, count int) error {
	if count != 0 {
		return fmt.Errorf("no-leak: %s: %d left, want 0", what, count)
	}
	return nil
}

// CheckStopped returns an error if the alarm is set. It postpones such an alarm, so call it only
// after the node has stopped.
func (a *Alarm) CheckStopped() error {
	if !a.Stop() {
		return nil
	}
	a.timer.Reset(time.Hour) // The next check must find it again.
	return CheckNone("timers", 1)
}
