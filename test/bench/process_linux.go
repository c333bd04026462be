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

func (p *process) thaw() error { return p.Cmd.Process.Signal(syscall.SIGCONT) }

// reload makes Caddy load its configuration again.
func (p *process) reload() error { return p.Cmd.Process.Signal(syscall.SIGUSR1) }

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

// A fineTimer sleeps for less than a millisecond, which Go's timers cannot in an idle program. Their
// delay would count as latency, and would make requests arrive in batches.
type fineTimer struct {
	*os.File
	fd int
}

func newFineTimer() (*fineTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("creating a timer: %w", err)
	}
	return &fineTimer{os.NewFile(uintptr(fd), "timer"), fd}, nil
}

func (t *fineTimer) sleepUntil(at time.Time) error {
	left := time.Until(at)
	if left <= 0 {
		return nil
	}
	if err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil); err != nil {
		return fmt.Errorf("setting a timer: %w", err)
	}

	var expiries [8]byte
	_, err := t.Read(expiries[:])
	return err
}
