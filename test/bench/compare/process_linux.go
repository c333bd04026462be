package main

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func endWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// cpuTime returns the processor time of all threads of a process, ended ones included. The
// clock is that of clock_getcpuclockid(3); /proc/PID/stat counts in steps of 10 ms only.
func cpuTime(pid int) (time.Duration, error) {
	const allThreads = 2 // CPUCLOCK_SCHED
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|allThreads), &t); err != nil {
		return 0, fmt.Errorf("reading the processor time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// openFiles returns how many files a process may have open. Go has raised that as far as it can.
func openFiles() (int, error) {
	var limit unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur, math.MaxInt32)), err
}

// residentBytes adds up the mappings of a process, because the kernel's running total is off
// by some hundred kilobytes.
func residentBytes(pid int) (int64, error) {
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
