package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timer is a timerfd, which an event loop can poll like a connection.
type timer struct{ *os.File }

func (timer) LocalAddr() net.Addr  { return nil }
func (timer) RemoteAddr() net.Addr { return nil }

// timerBytes is how much there is to read once the timer has expired.
const timerBytes = 8

// newTimer returns a timer that expires after first, and then once per interval.
func newTimer(first, interval time.Duration) (net.Conn, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("making a timer: %w", err)
	}
	t := timer{os.NewFile(uintptr(fd), "timer")}
	times := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(first)), Interval: unix.NsecToTimespec(int64(interval))}
	if err := unix.TimerfdSettime(fd, 0, &times, nil); err != nil {
		_ = t.Close()
		return nil, fmt.Errorf("setting a timer: %w", err)
	}
	return t, nil
}

func endWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
