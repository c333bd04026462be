package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func endWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// freeze stops the process without closing its connections.
func (p *process) freeze() error { return p.Cmd.Process.Signal(syscall.SIGSTOP) }

// cpuTime returns the CPU time of all threads. It reads the clock of clock_getcpuclockid(3), because
// /proc/PID/stat counts in steps of 10 ms.
func (p *process) cpuTime() (time.Duration, error) {
	const allThreads = 2 // CPUCLOCK_SCHED
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^p.Pid()<<3|allThreads), &t); err != nil {
		return 0, fmt.Errorf("reading the CPU time of %s: %w", p.Cmd.Path, err)
	}
	return time.Duration(t.Nano()), nil
}

// residentBytes returns the RSS. It sums the mappings, because the kernel's running total is off by
// a few hundred kilobytes.
func (p *process) residentBytes() (bytes float64, err error) {
	rollup, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", p.Pid()))
	if err != nil {
		return 0, err
	}
	_, rss, _ := strings.Cut(string(rollup), "\nRss:")
	_, err = fmt.Sscan(rss, &bytes)
	return 1024 * bytes, err
}
