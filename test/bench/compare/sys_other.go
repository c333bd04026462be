//go:build !linux

package main

import (
	"net"
	"os/exec"
	"time"
)

func endWithParent(*exec.Cmd) {}

const timerBytes = 0

func newTimer(_, _ time.Duration) (net.Conn, error) { return nil, errNoEventLoop }
