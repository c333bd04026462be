//go:build !linux

package main

import (
	"errors"
	"net"
	"os/exec"
	"time"
)

var errNotLinux = errors.New("the processor time and memory of other processes are read on Linux only")

func endWithParent(*exec.Cmd) {}

func cpuTime(int) (time.Duration, error) { return 0, errNotLinux }

func residentBytes(int) (int64, error) { return 0, errNotLinux }

func openFiles() (int, error) { return 0, errNotLinux }

const timerBytes = 0

func newTimer(_, _ time.Duration) (net.Conn, error) { return nil, errNotLinux }
