package client

import (
	"syscall"
	"time"
	"unsafe"
)

// The IDs of clock_gettime.
const (
	clockMonotonic = 1
	clockBoottime  = 7
)

// maxClockReads limits the attempts to read two clocks without an interruption.
const maxClockReads = 10

// suspendedTime returns how long the machine has been suspended since it booted. An interruption
// between the readings would count as a suspension, so it repeats them until they are close.
//
// Reliance: Go's monotonic clock stops while the machine is suspended, and CLOCK_BOOTTIME does not. A lease
// runs on meanwhile, and the standard library has no call for that clock. See
// TestLinuxReportsTimeInSuspension.
func suspendedTime() (total time.Duration, known bool) {
	for range maxClockReads {
		before, _ := readClock(clockMonotonic)
		boot, ok := readClock(clockBoottime)
		after, _ := readClock(clockMonotonic)
		if total, known = boot-before, ok; after-before < time.Millisecond {
			break
		}
	}
	return total, known
}

func readClock(id uintptr) (_ time.Duration, ok bool) {
	var ts syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano()), errno == 0
}
