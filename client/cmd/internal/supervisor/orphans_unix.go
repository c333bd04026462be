//go:build unix && !linux

package supervisor

import "syscall"

// dieWithWrapper does nothing. On this platform the command outlives a killed wrapper.
func dieWithWrapper(*syscall.SysProcAttr) {}

// adoptOrphans does nothing, because init reaps orphans.
func adoptOrphans() {}
