package procstat

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the CPU time of all threads of a process, including exited ones. It reads the
// clock of clock_getcpuclockid(3), because /proc/PID/stat counts in steps of 10 ms.
func CPUTime(pid int) (time.Duration, error) {
	const allThreads = 2 // CPUCLOCK_SCHED
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|allThreads), &t); err != nil {
		return 0, fmt.Errorf("reading the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// DescriptorLimit returns how many files and sockets this process may open.
func DescriptorLimit() (int, error) {
	var limit unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur, math.MaxInt32)), err
}

// ResidentBytes returns the RSS of a process. It sums the mappings, because the kernel's running
// total is off by a few hundred kilobytes.
func ResidentBytes(pid int) (int64, error) {
	rollup, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		return 0, err
	}
	_, after, _ := bytes.Cut(rollup, []byte("\nRss:"))
	value, _, found := bytes.Cut(after, []byte(" kB\n"))
	if !found {
		return 0, errors.New("no Rss in smaps_rollup")
	}
	kilobytes, err := strconv.ParseInt(string(bytes.TrimSpace(value)), 10, 64)
	return kilobytes << 10, err
}

// Descriptors returns how many files and sockets a process has open.
func Descriptors(pid int) (int, error) {
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	return len(open), err
}
