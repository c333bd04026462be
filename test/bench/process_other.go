//go:build !linux

package main

import (
	"errors"
	"os/exec"
	"time"
)

// These let the command compile, so that it can say that it needs Linux.

func (*suite) apart(func()) error                { return errors.ErrUnsupported }
func serverCore() (string, error)                { return "", errors.ErrUnsupported }
func endWithParent(*exec.Cmd)                    {}
func (*process) freeze() error                   { return errors.ErrUnsupported }
func (*process) thaw() error                     { return errors.ErrUnsupported }
func (*process) reload() error                   { return errors.ErrUnsupported }
func (*process) cpuTime() (time.Duration, error) { return 0, errors.ErrUnsupported }
func (*process) residentBytes() (float64, error) { return 0, errors.ErrUnsupported }

type fineTimer struct{}

func newFineTimer() (*fineTimer, error)       { return nil, errors.ErrUnsupported }
func (*fineTimer) sleepUntil(time.Time) error { return errors.ErrUnsupported }
func (*fineTimer) Close() error               { return nil }
